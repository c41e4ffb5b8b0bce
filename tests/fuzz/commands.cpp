// What a workflow reads from users' files besides its own: shell commands, Python programs and lists of
// items.
#include "actors/workflow/command_text.h"
#include "actors/workflow/items.h"
#include "tests/fuzz/target.h"

namespace troupe::fuzz::commands_target {

void run(std::span<const std::uint8_t> input) {
  std::string text(text_of(input));
  for (const workflow::Word& word : workflow::words_of_script(text)) {
    std::string path = workflow::join_path("/a/b", word.text);
    require(workflow::join_path("/c", path) == path, "a joined path is normal and absolute");
    require(workflow::may_overlap(path, path), "a pattern overlaps itself");
  }
  workflow::words_of_arguments({text});
  workflow::with_wildcards(
      workflow::choose_defaults(text, [](const std::string&) { return std::optional<std::string>(); }));
  workflow::imports_in(text);
  for (const std::string& name : workflow::variables_in(text))
    require(workflow::is_variable_name(name), "a variable has a valid name");
  require(workflow::expand_variables(text, [](const std::string&) { return std::nullopt; }) == text,
          "unknown variables stay as they are");
  try {
    workflow::parse_items(text, "items");
    mark_accepted();
  } catch (const InvalidArgument&) {
    return;
  }
}

std::vector<Input> seeds() {
  return {input_of("A=1 ./run --in=a,b {c,d}.csv ../*.txt > \"$OUT/${N}\" # it's\ncd x && sh -c 'cat \"y "
                   "z\"' | tee l"),
          input_of("from ..a.b import (c as d,\n e)\nimport f.g, h; os.environ['X']\n"),
          input_of(R"(["a", 1.5, 2])")};
}

const bool kIsRegistered = register_target({"commands", run, seeds});

}  // namespace troupe::fuzz::commands_target
