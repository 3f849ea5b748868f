# Profile-guided optimization with gcc, as `make profiled` runs it. The two builds need the same
# sources and optimization options.
if(NOT CMAKE_C_COMPILER_ID STREQUAL GNU)
  message(FATAL_ERROR "SKYLARK_PROFILE_WRITE and SKYLARK_PROFILE_USE need gcc")
endif()
if(SKYLARK_PROFILE_WRITE)
  set(profile_options -fprofile-generate=${SKYLARK_PROFILE_WRITE} -fprofile-update=prefer-atomic)
else()
  file(GLOB profiles ${SKYLARK_PROFILE_USE}/*.gcda)
  if(NOT profiles)
    message(FATAL_ERROR "${SKYLARK_PROFILE_USE} has no profile; bench/train writes one")
  endif()
  # Code that the training never ran is optimized as usual, and not for size.
  set(profile_options -fprofile-use=${SKYLARK_PROFILE_USE} -fprofile-partial-training
    -fprofile-correction -Wno-missing-profile)
endif()
add_compile_options(${profile_options} -fprofile-prefix-path=${PROJECT_BINARY_DIR})
add_link_options(${profile_options})
