# Sets REPORT_PAGE to the text of a self-contained report.html, in which %DATA% marks the place of the sweep's data.
function(troupe_build_report_page variable)
  set(directory ${CMAKE_CURRENT_FUNCTION_LIST_DIR})
  # The modules are joined into one, so each must follow those that it imports and their top-level names must differ.
  set(modules charts/text.js charts/axes.js charts/plot.js charts/curves.js charts/parallel.js page/elements.js
              page/sweep.js page/figures.js page/comparison.js page/table.js page/main.js)
  list(TRANSFORM modules PREPEND ${directory}/)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${directory}/page.html ${directory}/page/style.css ${modules})

  set(SCRIPT "")
  foreach(module ${modules})
    file(READ ${module} text)
    string(REGEX REPLACE "\nimport [^\n]*" "" text "\n${text}")
    string(APPEND SCRIPT "${text}")
  endforeach()
  troupe_read_chart_library(LIBRARY)
  file(READ ${directory}/page/style.css STYLE)
  foreach(part LIBRARY SCRIPT STYLE)
    if("${${part}}" MATCHES "</script|<!--|%DATA%|\\)PAGE\"")
      message(FATAL_ERROR "the sweep report cannot embed its ${part}, which contains ${CMAKE_MATCH_0}")
    endif()
  endforeach()

  file(READ ${directory}/page.html page)
  string(CONFIGURE "${page}" page @ONLY)
  set(${variable} "${page}" PARENT_SCOPE)
endfunction()

troupe_build_report_page(REPORT_PAGE)
