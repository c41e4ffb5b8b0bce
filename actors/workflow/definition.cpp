#include "actors/workflow/definition.h"

#include <fmt/core.h>

#include <algorithm>
#include <cctype>

#include "actors/support/settings/section.h"
#include "actors/workflow/command_text.h"
#include "actors/workflow/item_records.h"
#include "core/text/strings.h"
#include "troupe/text.h"

namespace troupe::workflow {
namespace {

using settings::Section;
using settings::YamlNode;

constexpr std::size_t kMaxSteps = 1000;
constexpr std::size_t kMaxMembers = 10'000;  // Of all groups together.
constexpr std::size_t kMaxNameLength = 64;
constexpr std::size_t kMaxItemSize = 4096;
// These stand for $item and $item_stem while the items of a group are unknown.
constexpr const char* kAnyItem = "\x01";
constexpr const char* kAnyStem = "\x02";

bool varies(const std::string& text) {
  return text.find(*kAnyItem) != text.npos || text.find(*kAnyStem) != text.npos;
}

// An item may contain slashes, unlike its stem.
std::string pattern_of_output(const std::string& output, const Group& group) {
  std::string pattern;
  for (char letter : output) {
    if (letter == *kAnyStem) {
      if (!pattern.ends_with('*')) pattern += '*';
    } else if (letter != *kAnyItem) {
      pattern += letter;
    } else if (group.source == Group::Source::files) {
      pattern.append(group.path).append(group.path.ends_with("**") ? "/*" : "");
    } else {
      pattern.erase(pattern.rfind('/') + 1).append("**/*");
    }
  }
  return pattern;
}

bool is_step_name(const std::string& name) {
  auto is_allowed = [](unsigned char letter) {
    return std::isalnum(letter) != 0 || letter == '_' || letter == '-' || letter == '.';
  };
  return !name.empty() && name.front() != '.' && name.size() <= kMaxNameLength &&
         std::ranges::all_of(name, is_allowed);
}

void check_step_keys(const Section& section) {
  if (section.has("gate")) return section.expect({"gate", "after", "foreach", "matrix"});
  // clang-format off
  section.expect({"command", "gate", "inputs", "outputs", "after", "foreach", "matrix", "always", "observe",
                  "resume", "restore", "env", "cpus", "gpus", "memory", "resources", "nodes", "launch", "node",
                  "labels", "retries", "queue", "priority", "estimate", "time_limit", "preemptible",
                  "grace_period", "require_topology", "prefer_topology", "topology_wait"});
  // clang-format on
}

// A step with the keys that only all steps together give a meaning.
struct Draft {
  Step step;
  std::vector<YamlNode> after = {};
  std::optional<bool> restores = {};
};

class DefinitionReader {
 public:
  DefinitionReader(Workflow& workflow, const Section& top, const ItemLists& items)
      : workflow_(workflow),
        top_(top),
        items_(items),
        scope_(read_parameters(top, workflow.request.parameters)),
        variables_(top, scope_) {}

  void read() {
    read_settings();
    Section steps = top_.section("steps", "steps");
    for (const auto& [key, node] : steps.all().pairs) {
      if (!is_step_name(key.text))
        steps.fail(fmt::format("the name of a step must have 1 to {} letters, digits, \"-\", \"_\" or \".\", "
                               "without a leading \".\", got \"{}\"",
                               kMaxNameLength, key.text),
                   key);
      Section section(node, top_.file(), "the step " + key.text);
      check_step_keys(section);
      section.has("foreach") || section.has("matrix") ? add_group(key, node)
                                                      : add(read_step(key, section, {}));
    }
    link_steps();
  }

 private:
  void read_settings() {
    workflow_.parameters = values_of(scope_);
    workflow_.queue = variables_.applied_to({YamlNode::Kind::scalar, top_.text("queue")}).text;
    workflow_.keep_versions = top_.integer("keep_versions", std::int64_t(workflow_.keep_versions), 0, 1000);
    if (top_.has("keep_size")) workflow_.keep_bytes = static_cast<std::uintmax_t>(top_.bytes("keep_size"));
    for (const YamlNode& item : names_of(top_, "untracked")) {
      if (item.text.starts_with('$') && is_variable_name(item.text.substr(1))) {
        workflow_.untracked.variables.insert(item.text.substr(1));
      } else {
        workflow_.untracked.patterns.push_back(workflow_.path_of(item.text));
      }
    }
  }

  std::vector<YamlNode> names_of(const Section& section, const char* key) {
    std::vector<YamlNode> items = variables_.items_of(section, key);
    for (const YamlNode& item : items) {
      if (item.text.empty()) section.fail(fmt::format("{} must be a name or a list of names", key), item);
    }
    return items;
  }

  std::vector<std::string> read_paths(const Section& section, const char* key, bool allows_patterns = false) {
    for (const YamlNode& item : section.items(key)) {
      std::string fixed = expand_variables(item.text, [this](const std::string& name) {
        return variables_.has(name) ? std::optional<std::string>("x") : std::nullopt;
      });
      if (fixed.find_first_of(allows_patterns ? "$" : "*?$") != std::string::npos || fixed.starts_with('~') ||
          fixed.find("://") != std::string::npos)
        section.fail(fmt::format("{} must name files or directories, without {}URLs or variables other than "
                                 "parameters, got \"{}\"",
                                 key, allows_patterns ? "" : "patterns, ", item.text),
                     item);
    }
    std::vector<std::string> paths;
    for (const YamlNode& item : names_of(section, key))
      paths.push_back(workflow_.shortened(workflow_.path_of(item.text)));
    return paths;
  }

  void read_gate(const Section& section, Step& step) {
    Section gate = section.section("gate", "gate");
    gate.expect({"file", "condition"});
    step.inputs = read_paths(gate, "file");
    if (step.inputs.size() != 1) gate.fail("gate requires one file, which contains a JSON object");
    std::string condition = variables_.applied_to({YamlNode::Kind::scalar, gate.text("condition")}).text;
    step.gate = parse_gate(step.inputs.front(), condition);
    if (!step.gate)
      gate.fail(
          fmt::format("condition must compare two keys or numbers with <, <=, >, >=, == or !=, got \"{}\"",
                      condition),
          gate.node("condition"));
  }

  std::vector<std::string> read_resumed(const Section& section, const Step& step) {
    if (section.node("resume").kind != YamlNode::Kind::list)
      return section.boolean("resume", false) ? step.outputs : std::vector<std::string>();
    std::vector<std::string> resumed = read_paths(section, "resume");
    for (const std::string& path : resumed) {
      if (std::ranges::count(step.outputs, path) == 0)
        section.fail(
            fmt::format("resume must be true, false or a list of the step's outputs, got \"{}\"", path),
            section.node("resume"));
    }
    return resumed;
  }

  // No value may become part of code. A shell finds the values in its environment, unless a program such as
  // `ssh` or `docker` starts it.
  YamlNode read_arguments(const Section& section) {
    YamlNode command = section.node("command");
    std::vector<std::string> words;
    std::map<std::size_t, const YamlNode*> templates;  // By the position of the word that each has become.
    command.items.clear();
    for (const YamlNode& item : section.node("command").items) {
      YamlNode list = variables_.applied_to({.kind = YamlNode::Kind::list, .items = {item}});
      if (list.items.size() == 1 && list.items.front().text != item.text) templates[words.size()] = &item;
      for (YamlNode& word : list.items) {
        words.push_back(word.text);
        command.items.push_back(std::move(word));
      }
    }
    for (const CodeArgument& code : code_arguments_in(words)) {
      auto found = templates.find(code.index);
      if (found == templates.end()) continue;
      bool inherits =
          code.interpreter == 0 ||
          text::is_one_of(name_in(words.front()), {"env", "nice", "nohup", "stdbuf", "time", "timeout"});
      if (!code.is_shell || !inherits)
        section.fail(
            fmt::format("command must not insert parameters or items into the code for {}, got {}; pass "
                        "them as further arguments",
                        words[code.interpreter], text::one_line(text::quote_json(found->second->text))),
            *found->second);
      command.items[code.index] = *found->second;
    }
    return command;
  }

  // The shell expands the variables of a shell command, so that their values are never read as code.
  YamlNode read_job_keys(const Section& section) {
    YamlNode job = section.all();
    std::erase_if(job.pairs, [](const settings::YamlPair& pair) {
      return text::is_one_of(pair.first.text, {"inputs", "outputs", "after", "gate", "foreach", "matrix",
                                               "always", "observe", "resume", "restore"});
    });
    if (!section.has("queue") && top_.has("queue")) job.at("queue") = top_.node("queue");
    if (top_.has("env")) {
      YamlNode shared = top_.section("env", "env").all();
      if (section.has("env")) {
        for (const auto& [name, value] : section.section("env", "env").all().pairs)
          shared.at(name.text) = value;
      }
      job.at("env") = shared;
    }
    job = variables_.applied_to(std::move(job));
    if (section.node("command").kind == YamlNode::Kind::scalar) job.at("command") = section.node("command");
    if (section.node("command").kind == YamlNode::Kind::list) job.at("command") = read_arguments(section);
    return job;
  }

  Draft read_step(const YamlNode& key, const Section& section, const Values& item) {
    variables_.set_item(item);
    Draft draft;
    Step& step = draft.step;
    step.name = item.empty() ? key.text : name_of_member(key.text, item.at(kItem));
    step.line = key.line;
    step.item = item;
    draft.after = names_of(section, "after");
    if (section.has("gate")) {
      read_gate(section, step);
    } else {
      if (!section.has("command"))
        section.fail(fmt::format("the step {} requires a command or a gate", key.text));
      step.inputs = read_paths(section, "inputs");
      step.outputs = read_paths(section, "outputs");
      step.resumed = read_resumed(section, step);
      if (section.has("restore")) draft.restores = section.boolean("restore", false);
      step.runs_always = section.boolean("always", false);
      step.is_observed = section.boolean("observe", true);
      step.job = read_job_keys(section);
    }
    variables_.set_item({});
    return draft;
  }

  // Returns the items if they are known.
  std::optional<std::vector<Values>> read_source(const Section& section, Step& step, Group& group) {
    if (section.has("matrix") && section.has("foreach"))
      section.fail("foreach and matrix cannot be combined");
    if (section.has("matrix"))
      return items_of_matrix(section.section("matrix", "matrix"), variables_, kMaxMembers);
    auto has_record = [](const settings::YamlPair& pair) { return pair.second.kind == YamlNode::Kind::map; };
    if (const YamlNode& node = section.node("foreach");
        !node.pairs.empty() && std::ranges::all_of(node.pairs, has_record))
      return items_of_mapping(variables_.applied_to(node));
    if (section.node("foreach").kind != YamlNode::Kind::map) {
      if (const std::string& text = section.node("foreach").text; !text.empty() && !text.starts_with('$'))
        section.fail(fmt::format("foreach must be a list, a parameter, {{files: PATTERN}} or {{from: FILE}}, "
                                 "got \"{}\"",
                                 text),
                     section.node("foreach"));
      std::vector<YamlNode> list = variables_.items_of(section, "foreach", true);
      if (list.size() == 1 && !list.front().text.empty() && list.front().text == section.node("foreach").text)
        section.fail(fmt::format("foreach: {} is not under `parameters`", list.front().text),
                     section.node("foreach"));
      return items_of_list(list);
    }
    Section source = section.section("foreach", "foreach");
    source.expect({"files", "from"});
    bool has_files = source.has("files");
    std::vector<std::string> paths = read_paths(source, has_files ? "files" : "from", has_files);
    if (paths.size() != 1 || source.all().pairs.size() != 1)
      source.fail("foreach requires either one pattern under files or one file under from");
    group = {has_files ? Group::Source::files : Group::Source::file, paths.front()};
    has_files ? step.patterns.push_back(workflow_.path_of(group.path)) : step.inputs.push_back(group.path);
    auto found = items_.find(step.name);
    return found == items_.end() ? std::nullopt : std::optional(items_of_texts(found->second, group.path));
  }

  // The group itself has the dependencies that all its members share.
  void add_group(const YamlNode& key, YamlNode node) {
    Values fields;
    rename_fields(node, fields);
    Section section(node, top_.file(), "the step " + key.text);
    Draft draft{{.name = key.text, .line = key.line}};
    Group group;
    std::optional<std::vector<Values>> items = read_source(section, draft.step, group);
    Values any = {{kItem, kAnyItem}, {kItemStem, kAnyStem}};
    for (const auto& field : fields) any[field.first] = kAnyItem;
    if (!fields.empty() || (items && !items->empty() && items->front().contains(kItemKey)))
      any[kItemKey] = kAnyItem;
    Draft sample = read_step(key, section, any);
    std::ranges::remove_copy_if(sample.step.inputs, std::back_inserter(draft.step.inputs), varies);
    std::ranges::remove_copy_if(sample.after, std::back_inserter(draft.after), varies, &YamlNode::text);
    for (const std::string& output : sample.step.outputs) {
      if (!varies(output))
        section.fail(
            fmt::format(
                "with foreach, each output must contain $item, $item_stem or a field of the item, got \"{}\"",
                output),
            section.node("outputs"));
      group.outputs.push_back(workflow_.path_of(pattern_of_output(output, group)));
    }
    if (items) {
      group.size = items->size();
      if ((members_ += items->size()) > kMaxMembers)
        section.fail(fmt::format("foreach must have at most {} items in all steps together, got {}",
                                 kMaxMembers, members_));
      for (const Values& item : *items)
        draft.step.needs.push_back(add_member(key, section, group, item, fields));
    }
    draft.step.group = std::move(group);
    add(std::move(draft));
  }

  std::size_t add_member(const YamlNode& key, const Section& section, const Group& group,
                         const Values& variables, const Values& fields) {
    const std::string& item = variables.at(kItem);
    for (const auto& [variable, field] : fields) {
      if (!variables.contains(variable) || variables.at(variable).find('\0') != std::string::npos)
        section.fail(
            fmt::format("the item {} has no valid value for ${{{}}}", text::quote_json(item), field));
    }
    if (item.empty() || item.size() > kMaxItemSize || !text::is_utf8(item) ||
        item.find('\0') != std::string::npos)
      section.fail(fmt::format("an item of foreach must have 1 to {} bytes of UTF-8, got {}", kMaxItemSize,
                               text::one_line(text::quote_json(item))));
    Draft member = read_step(key, section, variables);
    if (indexes_.contains(member.step.name))
      section.fail(fmt::format("foreach has the item {} twice", text::quote_json(item)));
    for (std::size_t at = 0; at < std::min(group.outputs.size(), member.step.outputs.size()); ++at) {
      const std::string& output = member.step.outputs[at];
      std::string directory = fixed_directory_of(group.outputs[at]);
      if (!is_within(parent_of(workflow_.path_of(output)), directory))
        section.fail(
            fmt::format("the output of the item {} must be inside the directory {}, got {}",
                        text::quote_json(item), workflow_.shortened(directory), text::quote_json(output)),
            section.node("outputs"));
    }
    if (group.source == Group::Source::files) member.step.inputs.push_back(item);
    add(std::move(member));
    return drafts_.size() - 1;
  }

  void add(Draft draft) {
    indexes_[draft.step.name] = drafts_.size();
    drafts_.push_back(std::move(draft));
    const Step& step = drafts_.back().step;
    for (const std::string& output : step.outputs) {
      auto fail = [&](const std::string& problem) {
        top_.fail(fmt::format("the output {} of the step {} {}", output, step.name, problem),
                  {.line = step.line});
      };
      std::string path = workflow_.path_of(output);
      if (overlap(path, workflow_.file.native()) ||
          overlap(path, workflow_.path_of(Workflow::kStateDirectory)))
        fail(
            "must not contain the workflow's own files, because outputs are removed before a step runs "
            "again");
      for (const std::string& input : step.inputs) {
        if (overlap(path, workflow_.path_of(input)))
          fail(fmt::format("overlaps its input {}; a step must not change its inputs", input));
      }
      for (const auto* other : workflow_.producers.overlapping(path)) {
        if (other->second != drafts_.size() - 1)
          fail(fmt::format("overlaps the output {} of the step {}", workflow_.shortened(other->first),
                           drafts_[other->second].step.name));
      }
      workflow_.producers.set(path, drafts_.size() - 1);
    }
  }

  // A member of a group whose items are unknown stands for the group.
  std::size_t index_of(const YamlNode& name) const {
    std::string group = group_of(name.text);
    auto found = indexes_.find(group);
    if (found != indexes_.end() && group != name.text && !drafts_[found->second].step.awaits_items())
      found = indexes_.find(name_of_member(group, name.text.substr(group.size() + 1)));
    if (found != indexes_.end()) return found->second;
    std::vector<std::string> names;
    names.reserve(indexes_.size());
    for (const auto& entry : indexes_) names.push_back(entry.first);
    top_.fail(fmt::format("after must name a step, got \"{}\"{}", name.text,
                          settings::suggestion(name.text, names)),
              name);
  }

  // `after` stands for effects that no file describes, and that a restored output would therefore lack.
  void link_steps() {
    std::set<std::string> named_by_after;
    for (Draft& draft : drafts_) {
      Step& step = draft.step;
      for (const YamlNode& name : draft.after) {
        step.after.push_back(index_of(name));
        step.needs.push_back(step.after.back());
        named_by_after.insert(group_of(name.text));
      }
      for (const std::string& input : step.inputs) {
        for (const auto* output : workflow_.producers.overlapping(workflow_.path_of(input)))
          step.needs.push_back(output->second);
      }
      variables_.count(step.needs.size() * sizeof(std::size_t));
    }
    for (Draft& draft : drafts_) {
      bool has_only_files = draft.after.empty() && !named_by_after.contains(group_of(draft.step.name));
      draft.step.is_restorable = !draft.step.outputs.empty() && draft.restores.value_or(has_only_files);
      workflow_.steps.push_back(std::move(draft.step));
    }
  }

  Workflow& workflow_;
  const Section& top_;
  const ItemLists& items_;
  Scope scope_;
  Substitution variables_;
  std::vector<Draft> drafts_;
  std::map<std::string, std::size_t> indexes_;
  std::size_t members_ = 0;
};

}  // namespace

bool Untracked::has_path(const std::string& path) const {
  return std::ranges::any_of(patterns, [&](const std::string& pattern) { return covers(pattern, path); });
}

std::string Workflow::shortened(const std::string& absolute) const {
  std::string base = directory();
  if (!is_within(absolute, base)) return absolute;
  return absolute == base ? "." : absolute.substr(base == "/" ? 1 : base.size() + 1);
}

bool is_listed(const std::vector<std::string>& names, const Step& step) {
  std::string group = group_of(step.name);
  return std::ranges::any_of(names, [&](const std::string& name) {
    return text::is_one_of(name, {kAllSteps, step.name, group}) ||
           (!step.item.empty() && name == group + "@" + step.item.at(kItem));
  });
}

Workflow parse_workflow(const std::string& text, const std::string& file, const Request& request,
                        const ItemLists& items) {
  YamlNode tree = settings::parse_yaml(text::to_utf8(text, file), file);
  Section top(tree, file, "the workflow file");
  top.expect({"steps", "env", "queue", "parameters", "untracked", "keep_versions", "keep_size"});
  if (top.node("steps").pairs.empty() || top.node("steps").pairs.size() > kMaxSteps)
    top.fail(fmt::format("steps must map from 1 to {} names to steps, as in \"steps: {{train: {{command: "
                         "python3 train.py}}}}\"",
                         kMaxSteps),
             top.node("steps"));
  Workflow workflow{std::filesystem::absolute(file).lexically_normal(), text, request};
  DefinitionReader(workflow, top, items).read();
  sort_steps(workflow);
  return workflow;
}

}  // namespace troupe::workflow
