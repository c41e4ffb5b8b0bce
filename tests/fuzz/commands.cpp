// What a workflow reads from users' files besides its own: shell commands, Python programs, lists of items,
// and the logs of the files that its jobs have used.
#include "actors/support/observation/observation.h"
#include "actors/workflow/command_text.h"
#include "actors/workflow/item_records.h"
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
  observation::Accesses accesses;
  require(accesses.add(text) <= text.size(), "a log is not read beyond its end");
  for (const auto& file : accesses.files()) require(file.first.starts_with('/'), "a logged path is absolute");
  settings::YamlNode node{settings::YamlNode::Kind::scalar, text};
  workflow::Values fields;
  workflow::rename_fields(node, fields);
  for (const auto& field : fields)
    require(workflow::is_variable_name(field.first), "a field has a valid variable");
  for (const std::string& name : workflow::variables_in(text))
    require(workflow::is_variable_name(name), "a variable has a valid name");
  require(workflow::expand_variables(text, [](const std::string&) { return std::nullopt; }) == text,
          "unknown variables stay as they are");
  try {
    workflow::items_of_texts(workflow::parse_items(text, "items"), "items");
    mark_accepted();
  } catch (const InvalidArgument&) {
    return;
  }
}

std::vector<Input> seeds() {
  return {input_of("A=1 ./run --in=a,b {c,d}.csv ../*.txt > \"$OUT/${N}\" # it's\ncd x && sh -c 'cat \"y "
                   "z\"' | tee l"),
          input_of("from ..a.b import (c as d,\n e)\nimport f.g, h; os.environ['X']\n"),
          input_of(R"(["a", 1.5, 2])"), input_of(R"([{"name": "${item.a.b}", "a": {"b": [1]}}])"),
          input_of(std::string("R12 /a/b") + '\0' + "X0 sh" + '\0')};
}

const bool kIsRegistered = register_target({"commands", run, seeds});

}  // namespace troupe::fuzz::commands_target
