#include "actors/workflow/evidence.h"

#include <fmt/core.h>

#include <algorithm>

#include "actors/workflow/dependencies.h"
#include "actors/workflow/output_store.h"
#include "actors/workflow/parameters.h"
#include "troupe/text.h"

namespace troupe::workflow {
namespace {

// Unlike settings::to_value, this keeps "1.0" and "1" apart, as the command does.
std::string text_of(const settings::YamlNode& node) {
  std::string text = text::quote_json(node.text);
  for (const settings::YamlNode& item : node.items) text += text_of(item);
  std::map<std::string, std::string> pairs;
  for (const auto& [key, value] : node.pairs) pairs[text_of(key)] = text_of(value);
  for (const auto& [key, value] : pairs) text.append(key).append(value);
  return text;
}

std::string digest_of_item(const Values& item) {
  return item.contains(kItemKey) ? key_of(item) : digest_of_text(item.at(kItem));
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
    if (!step_.item.empty()) found_.fingerprint["its item"] = digest_of_item(step_.item);
    for (const std::string& output : step_.outputs) found_.fingerprint["the output " + output] = "";
    for (const std::string& input : step_.inputs) add_declared(input);
    for (const auto& [path, use] : names_.paths) add_named(path, use, written);
    for (const std::string& name : names_.variables) add_variable(name);
    found_.patterns = names_.patterns;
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
    if ((kind == FileKind::directory && !producer) || !text::is_utf8(path)) return;
    try {
      add_input(path, digests_.of_input(path), producer).is_match = use.is_match;
    } catch (const Failure& failure) {
      return warn("the file", path, failure.error().message);
    }
    if (producer || !written.contains(workflow_.shortened(path))) return;
    found_.fingerprint.erase(input_part(workflow_.shortened(path)));
    warn("the file", path, kWriteAdvice);
  }

  void add_variable(const std::string& name) {
    std::string digest = digest_of_variable(workflow_, step_, name, finder_.inherited());
    std::string part =
        std::string(workflow_.parameters.contains(name) ? kParameterPart : kVariablePart) + name;
    if (!digest.empty()) found_.fingerprint[name == kStepVariable ? kNamePart : part] = digest;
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

std::string digest_of_variable(const Workflow& workflow, const Step& step, const std::string& name,
                               const Values& inherited) {
  const settings::YamlNode* env = step.job.find("env");
  if ((env != nullptr && env->find(name) != nullptr) || step.item.contains(name)) return "";
  if (workflow.parameters.contains(name)) return digest_of_text(workflow.parameters.at(name));
  if (workflow.untracked.variables.contains(name)) return "";
  if (name == kStepVariable) return digest_of_text(step.name);
  return inherited.contains(name) ? digest_of_text(inherited.at(name)) : "";
}

bool has_edited_input(const Workflow& workflow, const StepRecord& record, const Evidence& now) {
  return std::ranges::any_of(now.inputs, [&](const auto& entry) {
    const auto& [path, input] = entry;
    auto before = record.fingerprint.find(input_part(path));
    auto after = now.fingerprint.find(input_part(path));
    if (!input.producer.empty() || after == now.fingerprint.end()) return false;
    if (before == record.fingerprint.end()) return input.is_match;
    return before->second != after->second &&
           std::ranges::all_of(workflow.producers.inside(workflow.path_of(path)),
                               [](const auto* output) { return is_present(output->first); });
  });
}

}  // namespace troupe::workflow
