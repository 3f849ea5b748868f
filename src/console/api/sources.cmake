# Included by ../CMakeLists.txt. Paths are relative to src/console.
set(API_SOURCES)
set(API_TESTS)
