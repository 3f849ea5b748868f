# Source coverage with clang, for tools/coverage. The counters lie in a mapped file for each program
# (%m%c), so a server that a test kills is counted too.
set(profile "-fprofile-instr-generate=${PROJECT_BINARY_DIR}/profiles/%m%c.profraw")
add_compile_options(${profile} -fcoverage-mapping "SHELL:-mllvm -runtime-counter-relocation")
add_link_options(${profile} -fuse-ld=mold)
# Otherwise static functions of one name share their counters if their files have one base name.
string(APPEND CMAKE_C_COMPILE_OBJECT " -Xclang -main-file-name -Xclang <SOURCE>")
