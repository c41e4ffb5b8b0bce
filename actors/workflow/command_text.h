// Finds the names in commands and scripts, without running them.
//
// The functions are pure and accept any text. They rather find too much than too little.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::workflow {

struct Word {
  // `directory` follows `cd`, `module` follows `-m`, and `written` follows `>` or `tee`.
  enum class Role : std::uint8_t { argument, program, assignment, directory, module, written };

  std::string text;  // Its quotes are removed.
  Role role = Role::argument;
  bool is_quoted = false;  // It is also true for a word inside of a quoted word.
};

// Also returns the words inside of words, as in `sh -c '...'`, `--config=a.json` and `{a,b}.csv`.
std::vector<Word> words_of_script(std::string_view script);
std::vector<Word> words_of_arguments(const std::vector<std::string>& arguments);

// An argument that an interpreter reads as a program, as after `sh -c` or `perl -e`.
struct CodeArgument {
  std::size_t index = 0, interpreter = 0;  // Both are positions among the arguments.
  bool is_shell = false;
};
std::vector<CodeArgument> code_arguments_in(const std::vector<std::string>& arguments);

// Returns the names after `$`, and all names in lines that use arithmetic or look up the environment.
std::set<std::string> variables_in(std::string_view text);

bool is_variable_name(std::string_view name);
// Replaces each $NAME and ${NAME} for which `value_of` returns a value.
using ValueOf = std::function<std::optional<std::string>(const std::string& name)>;
std::string expand_variables(std::string_view text, const ValueOf& value_of);

}  // namespace troupe::workflow
