// The parameters of a workflow, and the items of `foreach`, which replace $NAME in the keys of a step.
//
// Plain data; any thread. Errors: InvalidArgument.
#pragma once

#include "actors/support/settings/section.h"
#include "actors/workflow/definition.h"

namespace troupe::workflow {

inline constexpr const char* kItem = "item";
inline constexpr const char* kItemStem = "item_stem";
inline constexpr const char* kItemKey = "key";  // Only a record has it.

// Maps names to scalars, and to lists of scalars and records.
using Scope = std::map<std::string, settings::YamlNode>;

// Reads the key `parameters`, and applies the values of --set.
Scope read_parameters(const settings::Section& top, const Values& overrides);
// Joins the items of a list by spaces, and the values of a record by hyphens.
std::string joined_text(const settings::YamlNode& node);
Values values_of(const Scope& scope);

Values variables_of_item(const std::string& item);
// Returns a name that is safe in paths, and differs for different items.
std::string name_of_member(const std::string& group, const std::string& item);

// Replaces the variables in the steps of a file. It limits the total size of its results.
class Substitution {
 public:
  Substitution(const settings::Section& top, Scope scope) : top_(top), scope_(std::move(scope)) {}

  void set_item(const Values& item);
  bool has(const std::string& name) const { return item_.contains(name) || scope_.contains(name); }
  // Applies to all scalars but the keys of mappings. A list that is a whole item of a list is spliced into
  // it.
  settings::YamlNode applied_to(settings::YamlNode node);
  // Accepts a single value too.
  std::vector<settings::YamlNode> items_of(const settings::Section& section, const char* key,
                                           bool allows_records = false);
  void count(std::size_t bytes);

 private:
  const settings::YamlNode* find(const std::string& name) const;
  const settings::YamlNode* find_whole(const settings::YamlNode& node) const;

  const settings::Section& top_;
  Scope scope_, item_;
  std::size_t bytes_ = 0;
};

}  // namespace troupe::workflow
