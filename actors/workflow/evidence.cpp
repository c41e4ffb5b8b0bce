#include "actors/workflow/evidence.h"

#include <fmt/core.h>

#include <algorithm>

#include "actors/workflow/dependencies.h"
#include "troupe/text.h"

namespace troupe::workflow {
namespace {

constexpr const char* kPathAdvice = "add its files or directory to inputs or untracked";

// Unlike settings::to_value, this keeps "1.0" and "1" apart, as the command does.
std::string text_of(const settings::YamlNode& node) {
  std::string text = text::quote_json(node.text);
  for (const settings::YamlNode& item : node.items) text += text_of(item);
  std::map<std::string, std::string> pairs;
  for (const auto& [key, value] : node.pairs) pairs[text_of(key)] = text_of(value);
  for (const auto& [key, value] : pairs) text.append(key).append(value);
  return text;
}

bool is_kernel_file(const std::string& path) {
  return is_within(path, "/proc") || is_within(path, "/sys") ||
         (is_within(path, "/dev") && !is_within(path, "/dev/shm"));
}

class EvidenceGatherer {
 public:
  EvidenceGatherer(const Workflow& workflow, std::size_t index, NameFinder& finder, Digests& digests)
      : workflow_(workflow),
        index_(index),
        step_(workflow.steps[index]),
        finder_(finder),
        digests_(digests),
        names_(finder.find(workflow, step_)) {}

  Evidence gather(const std::set<std::string>& written) && {
    for (const char* key : {"command", "env", "nodes", "launch"}) {
      if (const settings::YamlNode* value = step_.job.find(key))
        found_.fingerprint[fmt::format("its {}", key)] = digest_of_text(text_of(*value));
    }
    if (!step_.item.empty()) found_.fingerprint["its item"] = digest_of_text(step_.item.begin()->second);
    for (const std::string& output : step_.outputs) found_.fingerprint["the output " + output] = "";
    for (const std::string& input : step_.inputs) add_declared(input);
    for (const auto& [path, use] : names_.paths) add_named(path, use, written);
    for (const std::string& name : names_.variables) add_variable(name);
    for (const std::string& program : names_.programs) {
      if (!is_covered(program)) warn("the program", program, "add it to inputs or untracked");
    }
    for (const std::string& path : names_.unresolved) {
      if (!is_covered(path) && !has_own_path_in(fixed_directory_of(path.substr(0, path.find('$')) + "*")))
        warn("the path", path, kPathAdvice);
    }
    for (const auto& [path, pattern] : names_.guesses) {
      auto is_known = [this](const std::string& match) { return is_accounted_for(match); };
      if (!is_covered(path) && !std::ranges::all_of(finder_.files().matches_of(pattern), is_known))
        warn("the path", path, kPathAdvice);
    }
    return std::move(found_);
  }

 private:
  void warn(const char* kind, const std::string& path, const std::string& advice) {
    found_.warnings.push_back(
        fmt::format("{} {} is not tracked; {}", kind, workflow_.shortened(path), advice));
  }

  bool is_covered(const std::string& path) const {
    auto contains_path = [&](const std::string& own) { return is_within(path, workflow_.path_of(own)); };
    return is_kernel_file(path) || is_within(path, workflow_.path_of(Workflow::kStateDirectory)) ||
           std::ranges::any_of(step_.inputs, contains_path) ||
           std::ranges::any_of(step_.outputs, contains_path) || workflow_.untracked.has_path(path);
  }

  // A command usually names such a directory to create it, or to reach the files that the step declares.
  bool has_own_path_in(const std::string& directory) const {
    auto is_inside = [&](const std::string& own) { return is_within(workflow_.path_of(own), directory); };
    return is_within(workflow_.directory(), directory) || std::ranges::any_of(step_.inputs, is_inside) ||
           std::ranges::any_of(step_.outputs, is_inside);
  }

  // Returns whether the step declares or names the path, or else all entries of this directory.
  bool is_accounted_for(const std::string& path) {
    if (is_covered(path) || is_within(workflow_.directory(), path)) return true;
    if (finder_.files().kind_of(path) != FileKind::directory) return names_.paths.contains(path);
    if (found_.inputs.contains(workflow_.shortened(path))) return true;
    if (!has_own_path_in(path)) return false;
    int error = 0;
    std::vector<std::string> names = list_directory(path, error);
    return error == 0 && std::ranges::all_of(names, [&](const std::string& name) {
             return is_ignored_name(name) || is_accounted_for(join_path(path, name));
           });
  }

  std::optional<std::size_t> producer_of(const std::string& path) {
    for (const std::string& alias : finder_.files().aliases_of(path)) {
      if (const auto* output = workflow_.producers.containing(alias)) return output->second;
    }
    return std::nullopt;
  }

  InputState& add_input(const std::string& path, const Snapshot& snapshot,
                        std::optional<std::size_t> producer) {
    std::string name = workflow_.shortened(path);
    found_.fingerprint[input_part(name)] = snapshot.digest;
    InputState& input = found_.inputs[name] = {snapshot.stamp, snapshot.modified};
    if (names_.uses_chmod) input.stamp.changes = 0;
    if (producer) input.producer = workflow_.steps[*producer].name;
    input.is_program = name.ends_with(".py") || name.ends_with(".sh") ||
                       finder_.files().kind_of(path) == FileKind::executable;
    return input;
  }

  void add_declared(const std::string& input) {
    std::string path = workflow_.path_of(input);
    Snapshot snapshot = digests_.of_input(path);
    if (!snapshot.digest.empty()) {
      add_input(path, snapshot, producer_of(path)).is_declared = true;
    } else if (found_.missing_input.empty()) {
      found_.missing_input = input;
    }
  }

  void add_named(const std::string& path, const NamedPath& use, const std::set<std::string>& written) {
    FileKind kind = finder_.files().kind_of(path);
    if (kind == FileKind::missing || kind == FileKind::special || is_covered(path)) return;
    std::optional<std::size_t> producer = producer_of(path);
    if (producer == index_) return;
    auto skip = [&](const char* what, const std::string& advice) {
      if (use.is_direct) warn(what, path, advice);
    };
    constexpr const char* kWriteAdvice = "the step writes it, so add it to outputs or untracked";
    if (use.is_written) return skip("the file", kWriteAdvice);
    if (producer && !depends_on(workflow_, index_, *producer))
      return skip("the path", fmt::format("the step {} writes it, but not before this step",
                                          workflow_.steps[*producer].name));
    if (kind == FileKind::directory && !producer) {
      if (!has_own_path_in(path)) {
        skip("the directory", "add it to inputs or untracked");
      } else if (use.is_read && !is_accounted_for(path)) {
        skip("the directory", "add its other entries to inputs or untracked");
      }
      return;
    }
    if (!text::is_utf8(path)) return warn("the file", path, "add its directory to inputs");
    try {
      InputState& input = add_input(path, digests_.of_input(path), producer);
      input.is_target = use.is_target;
      input.is_match = use.is_match;
    } catch (const Failure& failure) {
      return warn("the file", path, failure.error().message);
    }
    if (producer || !written.contains(workflow_.shortened(path))) return;
    found_.fingerprint.erase(input_part(workflow_.shortened(path)));
    warn("the file", path, kWriteAdvice);
  }

  void add_variable(const std::string& name) {
    const settings::YamlNode* env = step_.job.find("env");
    if ((env != nullptr && env->find(name) != nullptr) || step_.item.contains(name)) return;
    if (auto parameter = workflow_.parameters.find(name); parameter != workflow_.parameters.end()) {
      found_.fingerprint[std::string(kParameterPart) + name] = digest_of_text(parameter->second);
      return;
    }
    if (workflow_.untracked.variables.contains(name)) return;
    if (auto inherited = finder_.inherited().find(name); inherited != finder_.inherited().end())
      found_.fingerprint["the variable " + name] = digest_of_text(inherited->second);
    if (name == "TROUPE_WORKFLOW_STEP") found_.fingerprint["its name"] = digest_of_text(step_.name);
  }

  const Workflow& workflow_;
  std::size_t index_;
  const Step& step_;
  NameFinder& finder_;
  Digests& digests_;
  Names names_;
  Evidence found_;
};

}  // namespace

Evidence gather_evidence(const Workflow& workflow, std::size_t step, const std::set<std::string>& written,
                         NameFinder& finder, Digests& digests) {
  return EvidenceGatherer(workflow, step, finder, digests).gather(written);
}

}  // namespace troupe::workflow
