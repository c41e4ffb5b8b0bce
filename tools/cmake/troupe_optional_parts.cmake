# Parts of the build that need more packages than the core. Each has an option whose value is AUTO, ON or OFF.

# troupe_optional_part(OPTION): declares the option. With AUTO, the default, the part is built if its packages are found.
function(troupe_optional_part option)
  set(${option} AUTO CACHE STRING "AUTO, ON or OFF")
  set_property(CACHE ${option} PROPERTY STRINGS AUTO ON OFF)
endfunction()

# troupe_part_is_missing(OPTION REASON…): stops the configuration unless the option is AUTO.
function(troupe_part_is_missing option)
  string(CONCAT reason ${ARGN})
  if(NOT ${option} STREQUAL "AUTO")
    message(FATAL_ERROR "${option} is ${${option}}, but ${reason}, or use AUTO")
  endif()
  message(STATUS "${option} is left out, because ${reason}")
endfunction()
