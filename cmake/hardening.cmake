# Hardening of optimized builds. Each flag is used only where the toolchain has it. The flags apply
# to this directory and those below, so a project that includes Skylark keeps its own.
include(CheckCCompilerFlag)
include(CheckCSourceCompiles)
include(CheckLinkerFlag)
include(CMakePushCheckState)

cmake_push_check_state(RESET)
# clang only warns about a flag that the target lacks.
set(CMAKE_REQUIRED_FLAGS "-O2 -Werror")
check_c_compiler_flag(-fstack-protector-strong SKYLARK_HAS_STACK_PROTECTOR)
check_c_compiler_flag(-fstack-clash-protection SKYLARK_HAS_STACK_CLASH_PROTECTION)
check_c_compiler_flag(-fcf-protection SKYLARK_HAS_CF_PROTECTION)
check_c_compiler_flag(-mbranch-protection=standard SKYLARK_HAS_BRANCH_PROTECTION)
check_linker_flag(C "-fPIE;-pie" SKYLARK_HAS_PIE)
check_linker_flag(C "LINKER:-z,relro,-z,now" SKYLARK_HAS_RELRO)
check_c_source_compiles("
  #ifndef _FORTIFY_SOURCE
  #error the compiler does not define it by itself
  #endif
  int main(void) { return 0; }" SKYLARK_COMPILER_FORTIFIES)
# The C library warns about a level that it or the compiler lacks.
check_c_source_compiles("
  #undef _FORTIFY_SOURCE
  #define _FORTIFY_SOURCE 3
  #include <string.h>
  int main(void) { return 0; }" SKYLARK_HAS_FORTIFY_3)
cmake_pop_check_state()

if(SKYLARK_HAS_STACK_PROTECTOR)
  add_compile_options(-fstack-protector-strong)
endif()
if(SKYLARK_HAS_STACK_CLASH_PROTECTION)
  add_compile_options(-fstack-clash-protection)
endif()
if(SKYLARK_HAS_CF_PROTECTION)
  add_compile_options(-fcf-protection)
endif()
if(SKYLARK_HAS_BRANCH_PROTECTION)
  add_compile_options(-mbranch-protection=standard)
endif()
if(SKYLARK_HAS_RELRO)
  add_link_options("LINKER:-z,relro,-z,now")
endif()
if(SKYLARK_HAS_PIE)
  # The modules of libskylark have -fPIC, which a later -fPIE would replace.
  add_compile_options($<$<NOT:$<BOOL:$<TARGET_PROPERTY:POSITION_INDEPENDENT_CODE>>>:-fPIE>)
  add_link_options($<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:-pie>)
endif()

# A level that the compiler, a distribution or the including project has chosen stays.
string(TOUPPER "${CMAKE_BUILD_TYPE}" build_type)
get_directory_property(inherited_options COMPILE_OPTIONS)
get_directory_property(inherited_definitions COMPILE_DEFINITIONS)
set(given_flags "${CMAKE_C_FLAGS} ${CMAKE_C_FLAGS_${build_type}} ${CMAKE_CXX_FLAGS} $ENV{CXXFLAGS}
  ${inherited_options} ${inherited_definitions}")
if(NOT SKYLARK_COMPILER_FORTIFIES AND NOT given_flags MATCHES "_FORTIFY_SOURCE")
  add_compile_definitions(_FORTIFY_SOURCE=$<IF:$<BOOL:${SKYLARK_HAS_FORTIFY_3}>,3,2>)
endif()
