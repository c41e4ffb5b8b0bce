#include "actors/workflow/definition.h"

#include <fmt/core.h>

#include <algorithm>
#include <cctype>

#include "actors/support/settings/section.h"
#include "troupe/text.h"

namespace troupe::workflow {
namespace {

namespace fs = std::filesystem;
using settings::Section;
using settings::YamlNode;

constexpr std::size_t kMaxSteps = 1000;
constexpr std::size_t kMaxNameLength = 64;

std::vector<YamlNode> items_of(const Section& section, const char* key) {
  std::vector<YamlNode> items = section.items(key);
  for (const YamlNode& item : items) {
    if (item.text.empty()) section.fail(fmt::format("{} must be a name or a list of names", key), item);
  }
  return items;
}

std::string normalized(const Workflow& workflow, const std::string& path) {
  fs::path absolute = (workflow.path_of(path) / "").lexically_normal().parent_path();
  fs::path relative = absolute.lexically_relative(workflow.file.parent_path());
  return *relative.begin() == ".." ? absolute : relative;
}

// Returns whether `inner` is `outer` or is inside it. Both are normalized.
bool is_within(const Workflow& workflow, const std::string& inner, const std::string& outer) {
  if (inner.starts_with('/') == outer.starts_with('/') && outer != "." && outer != "/")
    return inner.starts_with(outer) && (inner.size() == outer.size() || inner[outer.size()] == '/');
  auto as_directory = [&](const std::string& path) {
    return (workflow.path_of(path) / "").lexically_normal().string();
  };
  return as_directory(inner).starts_with(as_directory(outer));
}

const std::string* find_overlap(const Workflow& workflow, const std::string& path,
                                const std::vector<std::string>& others) {
  auto found = std::ranges::find_if(others, [&](const std::string& other) {
    return is_within(workflow, path, other) || is_within(workflow, other, path);
  });
  return found == others.end() ? nullptr : &*found;
}

std::vector<std::string> read_paths(const Workflow& workflow, const Section& section, const char* key) {
  std::vector<std::string> paths;
  for (const YamlNode& item : items_of(section, key)) {
    if (item.text.find_first_of("*?$") != std::string::npos || item.text.starts_with('~') ||
        item.text.find("://") != std::string::npos)
      section.fail(
          fmt::format("{} must name files or directories, without patterns, variables or URLs, got \"{}\"",
                      key, item.text),
          item);
    paths.push_back(normalized(workflow, item.text));
  }
  return paths;
}

// Splits at the spaces and operators outside of quotes. A separator of commands becomes the word ";".
std::vector<std::string> shell_words(const std::string& line) {
  std::vector<std::string> words(1);
  char quote = 0;
  for (char letter : line) {
    bool is_separator = std::string_view("\n;&|(").find(letter) != std::string_view::npos;
    if (letter == quote || (quote == 0 && (letter == '"' || letter == '\''))) {
      quote = quote == 0 ? letter : '\0';
    } else if (quote == 0 &&
               (is_separator || std::string_view(" \t=)<>").find(letter) != std::string_view::npos)) {
      if (is_separator) words.emplace_back(";");
      words.emplace_back();
    } else {
      words.back() += letter;
    }
  }
  std::erase(words, "");
  return words;
}

// A name is looked for in the workflow's directory, and in each directory that the command has changed to.
std::vector<std::string> scripts_in(const Workflow& workflow, const YamlNode& command,
                                    const std::vector<std::string>& outputs) {
  std::vector<std::string> words = shell_words(command.text);
  for (const YamlNode& item : command.items) words.push_back(item.text);
  // This finds the names in quoted commands, as in sh -c '...', and after an apostrophe in a comment.
  for (std::string word : std::vector(words)) {
    if (word.find_first_of(" =\n") == std::string::npos) continue;
    std::erase_if(word, [](char letter) { return letter == '"' || letter == '\''; });
    std::ranges::copy(shell_words(";" + word), std::back_inserter(words));
  }
  std::vector<fs::path> directories = {"."};
  std::vector<std::string> scripts;
  std::string previous = ";";
  for (std::string word : words) {
    for (std::string_view here : {"$PWD/", "${PWD}/"}) {
      if (word.starts_with(here)) word.replace(0, here.size(), "./");
    }
    if (previous == "cd") directories.push_back(directories.back() / word);
    auto extensions = {".py", ".sh", ".yaml", ".yml"};
    bool is_script = std::ranges::count(extensions, fs::path(word).extension().string()) > 0 ||
                     (previous == ";" && word.find('/') != std::string::npos && !word.ends_with('/'));
    previous = word;
    if (!is_script) continue;
    for (const fs::path& directory : directories) {
      std::string path = normalized(workflow, directory / word);
      if (find_overlap(workflow, path, outputs) == nullptr) scripts.push_back(path);
    }
  }
  return scripts;
}

void read_gate(const Workflow& workflow, const Section& section, Step& step) {
  section.expect({"gate", "after"});
  Section gate = section.section("gate", "gate");
  gate.expect({"file", "condition"});
  step.inputs = read_paths(workflow, gate, "file");
  if (step.inputs.size() != 1) gate.fail("gate requires one file, which contains a JSON object");
  step.gate = parse_gate(step.inputs.front(), gate.text("condition"));
  if (!step.gate)
    gate.fail(
        fmt::format("condition must compare two keys or numbers with <, <=, >, >=, == or !=, got \"{}\"",
                    gate.text("condition")),
        gate.node("condition"));
}

void read_job(const Workflow& workflow, const Section& top, const Section& section, Step& step) {
  section.expect({"command",
                  "gate",
                  "inputs",
                  "outputs",
                  "after",
                  "env",
                  "cpus",
                  "gpus",
                  "memory",
                  "resources",
                  "nodes",
                  "launch",
                  "node",
                  "labels",
                  "retries",
                  "queue",
                  "priority",
                  "estimate",
                  "time_limit",
                  "preemptible",
                  "grace_period",
                  "require_topology",
                  "prefer_topology",
                  "topology_wait"});
  if (!section.has("command"))
    section.fail(fmt::format("the step {} requires a command or a gate", step.name));
  step.inputs = read_paths(workflow, section, "inputs");
  step.outputs = read_paths(workflow, section, "outputs");
  step.scripts = scripts_in(workflow, section.node("command"), step.outputs);
  step.job = section.all();
  std::erase_if(step.job.pairs, [](const settings::YamlPair& pair) {
    return pair.first.text == "inputs" || pair.first.text == "outputs" || pair.first.text == "after" ||
           pair.first.text == "gate";
  });
  if (!section.has("queue") && top.has("queue")) step.job.at("queue") = top.node("queue");
  if (!top.has("env")) return;
  YamlNode shared = top.section("env", "env").all();
  if (section.has("env")) {
    for (const auto& [name, value] : section.section("env", "env").all().pairs) shared.at(name.text) = value;
  }
  step.job.at("env") = shared;
}

void check_outputs(const Workflow& workflow, const Section& section, const Step& step) {
  for (const std::string& output : step.outputs) {
    auto fail = [&](const std::string& problem) {
      section.fail(fmt::format("the output {} of the step {} {}", output, step.name, problem),
                   section.node("outputs"));
    };
    if (find_overlap(workflow, output, {workflow.file.string(), Workflow::kStateDirectory}) != nullptr)
      fail("must not contain the workflow's own files, because outputs are removed before a step runs again");
    if (const std::string* input = find_overlap(workflow, output, step.inputs))
      fail(fmt::format("overlaps its input {}; a step must not change its inputs", *input));
    for (const Step& other : workflow.steps) {
      if (const std::string* taken = find_overlap(workflow, output, other.outputs))
        fail(fmt::format("overlaps the output {} of the step {}", *taken, other.name));
    }
  }
}

void link_step(Workflow& workflow, const Section& section, std::size_t index) {
  Step& step = workflow.steps[index];
  std::vector<std::string> names;
  names.reserve(workflow.steps.size());
  for (const Step& other : workflow.steps) names.push_back(other.name);
  for (const YamlNode& item : items_of(section, "after")) {
    auto found = std::ranges::find(names, item.text);
    if (found == names.end())
      section.fail(fmt::format("after must name a step, got \"{}\"{}", item.text,
                               settings::suggestion(item.text, names)),
                   item);
    step.after.push_back(static_cast<std::size_t>(found - names.begin()));
  }
  step.needs = step.after;
  for (std::size_t other = 0; other < workflow.steps.size(); ++other) {
    auto is_produced = [&](const std::string& path) {
      return find_overlap(workflow, path, workflow.steps[other].outputs) != nullptr;
    };
    if (std::ranges::any_of(step.inputs, is_produced) || std::ranges::any_of(step.scripts, is_produced))
      step.needs.push_back(other);
  }
}

// Sorts the steps so that each follows those that it needs, and otherwise keeps the order of the file.
class StepSorter {
 public:
  StepSorter(const std::vector<Step>& steps, const Section& section)
      : steps_(steps), section_(section), places_(steps.size()) {}

  std::vector<Step> sorted() && {
    for (std::size_t index = 0; index < steps_.size(); ++index) place_of(index);
    return std::move(sorted_);
  }

 private:
  std::size_t place_of(std::size_t index) {
    if (std::optional<std::size_t> known = places_[index]) return *known;
    Step step = steps_[index];
    if (auto start = std::ranges::find(path_, index); start != path_.end()) {
      std::string cycle;
      for (; start != path_.end(); ++start) cycle += steps_[*start].name + " needs ";
      section_.fail(fmt::format("the steps form a cycle: {}{}", cycle, step.name),
                    section_.all().pairs[index].first);
    }
    path_.push_back(index);
    for (std::size_t& needed : step.needs) needed = place_of(needed);
    for (std::size_t& earlier : step.after) earlier = place_of(earlier);
    path_.pop_back();
    places_[index] = sorted_.size();
    sorted_.push_back(std::move(step));
    return sorted_.size() - 1;
  }

  const std::vector<Step>& steps_;
  const Section& section_;
  std::vector<std::optional<std::size_t>> places_;
  std::vector<std::size_t> path_;
  std::vector<Step> sorted_;
};

bool is_step_name(const std::string& name) {
  auto is_allowed = [](unsigned char letter) {
    return std::isalnum(letter) != 0 || letter == '_' || letter == '-' || letter == '.';
  };
  return !name.empty() && name.front() != '.' && name.size() <= kMaxNameLength &&
         std::ranges::all_of(name, is_allowed);
}

}  // namespace

Workflow parse_workflow(const std::string& text, const std::string& file) {
  YamlNode tree = settings::parse_yaml(text::to_utf8(text), file);
  Section top(tree, file, "the workflow file");
  top.expect({"steps", "env", "queue"});
  if (top.node("steps").pairs.empty() || top.node("steps").pairs.size() > kMaxSteps)
    top.fail(fmt::format("steps must map from 1 to {} names to steps, as in \"steps: {{train: {{command: "
                         "python3 train.py}}}}\"",
                         kMaxSteps),
             top.node("steps"));
  Workflow workflow{fs::absolute(file).lexically_normal(), top.text("queue")};
  Section steps = top.section("steps", "steps");
  std::vector<Section> sections;
  for (const auto& [key, node] : steps.all().pairs) {
    if (!is_step_name(key.text))
      steps.fail(fmt::format("the name of a step must have 1 to {} letters, digits, \"-\", \"_\" or \".\", "
                             "without a leading \".\", got \"{}\"",
                             kMaxNameLength, key.text),
                 key);
    const Section& section = sections.emplace_back(node, file, "the step " + key.text);
    Step step{key.text};
    section.has("gate") ? read_gate(workflow, section, step) : read_job(workflow, top, section, step);
    check_outputs(workflow, section, step);
    workflow.steps.push_back(std::move(step));
  }
  for (std::size_t index = 0; index < sections.size(); ++index) link_step(workflow, sections[index], index);
  workflow.steps = StepSorter(workflow.steps, steps).sorted();
  return workflow;
}

}  // namespace troupe::workflow
