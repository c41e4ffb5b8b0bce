# troupe_read_chart_library(VARIABLE): sets VARIABLE to the text of Chart.js, preceded by its license. The dashboard and
# the sweep report embed this text. troupe_dependencies.cmake finds the file, CHART_JS.
function(troupe_read_chart_library variable)
  set(license_file ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/chart.js.LICENSE)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CHART_JS} ${license_file})
  file(READ ${license_file} license)
  file(READ ${CHART_JS} library)
  string(REGEX REPLACE "//# sourceMappingURL=[^\n]*" "" library "${library}")
  set(${variable} "/*!\n${license}*/\n${library}" PARENT_SCOPE)
endfunction()
