# Bundles web/ and generates embedded_assets.c in the build directory.
find_program(ESBUILD esbuild)
find_program(GZIP gzip)
find_file(CHART_JS chart.min.js PATHS /usr/share/javascript/chart.js NO_DEFAULT_PATH)
if(NOT ESBUILD OR NOT GZIP OR NOT CHART_JS)
  message(FATAL_ERROR "The console needs esbuild, gzip and Chart.js 3: run tools/install build, "
    "or set ESBUILD, GZIP and CHART_JS (the path of chart.min.js).")
endif()

set(web ${CMAKE_CURRENT_SOURCE_DIR}/web)
set(bundled ${CMAKE_CURRENT_BINARY_DIR}/assets)
set(bundle ${ESBUILD} --bundle --minify --charset=utf8 --log-level=warning)
file(GLOB_RECURSE web_files CONFIGURE_DEPENDS
  ${web}/*.ts ${web}/*.css ${web}/*.html ${web}/*.svg ${web}/*.json)

add_custom_command(
  OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/embedded_assets.c
  COMMAND ${bundle} main.ts --format=iife --target=es2022 --legal-comments=eof
    --alias:chart.js=${CHART_JS} --outfile=${bundled}/app.js
  COMMAND ${bundle} style.css --outfile=${bundled}/app.css
  COMMAND ${CMAKE_COMMAND} -E copy index.html icon.svg ${bundled}
  COMMAND ${CMAKE_COMMAND} -DGZIP=${GZIP} -DDIRECTORY=${bundled}
    -DOUTPUT=${CMAKE_CURRENT_BINARY_DIR}/embedded_assets.c
    -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
  DEPENDS ${web_files} ${CHART_JS} embed.cmake
  WORKING_DIRECTORY ${web}
  COMMENT "Bundling the console's pages"
  VERBATIM)
