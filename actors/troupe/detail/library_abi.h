// Refuses compiler settings with which a program would link with Troupe's libraries and then crash.
#pragma once

#ifdef _GLIBCXX_DEBUG
#error \
    "Troupe cannot be used with _GLIBCXX_DEBUG, which changes the layout of the standard containers that a program exchanges with Troupe's libraries. Define _GLIBCXX_ASSERTIONS instead, or use the containers of <debug/vector> and similar headers by name."
#endif
