// Declares that json_instances.cpp instantiates nlohmann/json's parser and serializer, so that
// other files do not compile them again. The precompiled header troupe_precompiled_json includes this file.
#pragma once

#include <nlohmann/json.hpp>
#include <string>

// These classes are internal to the library, so other versions are instantiated in each file.
#if NLOHMANN_JSON_VERSION_MAJOR == 3 && NLOHMANN_JSON_VERSION_MINOR == 11

// The arguments are keywords and types, which cannot be put in parentheses.
// NOLINTBEGIN(bugprone-macro-parentheses)
#define TROUPE_JSON_PARSER(KEYWORDS, Json, Iterator)                                                \
  KEYWORDS class nlohmann::detail::lexer<Json, nlohmann::detail::iterator_input_adapter<Iterator>>; \
  KEYWORDS class nlohmann::detail::parser<Json, nlohmann::detail::iterator_input_adapter<Iterator>>;

#define TROUPE_JSON_INSTANCES(KEYWORDS)                                     \
  KEYWORDS class nlohmann::detail::serializer<nlohmann::json>;              \
  KEYWORDS class nlohmann::detail::serializer<nlohmann::ordered_json>;      \
  TROUPE_JSON_PARSER(KEYWORDS, nlohmann::json, const char*)                 \
  TROUPE_JSON_PARSER(KEYWORDS, nlohmann::json, std::string::const_iterator) \
  TROUPE_JSON_PARSER(KEYWORDS, nlohmann::ordered_json, const char*)         \
  TROUPE_JSON_PARSER(KEYWORDS, nlohmann::ordered_json, std::string::const_iterator)
// NOLINTEND(bugprone-macro-parentheses)

#else
#define TROUPE_JSON_INSTANCES(KEYWORDS)
#endif

TROUPE_JSON_INSTANCES(extern template)
