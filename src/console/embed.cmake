# A script: compresses the bundled files in DIRECTORY with GZIP, and writes them to OUTPUT as the
# table that assets.h declares.
set(names index.html app.js app.css icon.svg)
set(types text/html text/javascript text/css image/svg+xml)
set(paths / /assets/app.js /assets/app.css /assets/icon.svg)

set(source "#include \"console/assets.h\"\n")
set(rows "")
foreach(name type path IN ZIP_LISTS names types paths)
  set(file ${DIRECTORY}/${name})
  execute_process(COMMAND ${GZIP} -9 -n INPUT_FILE ${file} OUTPUT_FILE ${file}.gz
    COMMAND_ERROR_IS_FATAL ANY)
  file(SIZE ${file} size)
  file(SHA256 ${file} hash)
  string(SUBSTRING ${hash} 0 20 hash)
  file(READ ${file}.gz bytes HEX)
  string(REGEX REPLACE "(..)" "0x\\1," bytes ${bytes})
  string(MAKE_C_IDENTIFIER ${name} array)
  string(APPEND source "static const uint8_t ${array}[] = {${bytes}};\n")
  string(APPEND rows "    {\"${path}\", \"${type}; charset=utf-8\", \"${hash}\", "
    "{${array}, sizeof ${array}}, ${size}},\n")
endforeach()
file(WRITE ${OUTPUT} "${source}const struct asset embedded_assets[] = {\n${rows}    {NULL},\n};\n")
