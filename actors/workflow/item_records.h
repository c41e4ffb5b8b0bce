// The items of `foreach` and `matrix`, which may be records.
//
// The field ${item.a.b} becomes the variable item__a__b, so that a shell takes its value from the
// environment, and never reads it as code. Pure functions; any thread. Errors: InvalidArgument.
#pragma once

#include "actors/workflow/parameters.h"

namespace troupe::workflow {

// It precedes the JSON of a record in ItemLists.
inline constexpr char kRecordMark = '\x03';

// Replaces the fields by their variables, which it adds to `used` with their original text.
void rename_fields(settings::YamlNode& node, Values& used);

// These return the variables of each item. The `item` of a record is a name that is made of its values.
std::vector<Values> items_of_list(const std::vector<settings::YamlNode>& list);
std::vector<Values> items_of_texts(const std::vector<std::string>& texts, const std::string& file);
std::vector<Values> items_of_mapping(const settings::YamlNode& mapping);
std::vector<Values> items_of_matrix(const settings::Section& matrix, Substitution& variables,
                                    std::size_t max_items);

}  // namespace troupe::workflow
