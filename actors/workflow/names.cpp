#include "actors/workflow/names.h"

#include <algorithm>
#include <cctype>
#include <utility>

#include "actors/jobs/environment.h"
#include "actors/jobs/job_file.h"
#include "core/os/files.h"
#include "core/text/strings.h"
#include "troupe/text.h"

namespace troupe::workflow {
namespace {

constexpr std::uint64_t kMaxSourceSize = 1 << 20;
constexpr std::size_t kMaxPathSize = 4096;
constexpr std::size_t kMaxDirectories = 16;

void add_scalars(const settings::YamlNode& node, std::vector<std::string>& scalars) {
  if (!node.text.empty()) scalars.push_back(node.text);
  for (const settings::YamlNode& item : node.items) add_scalars(item, scalars);
  for (const settings::YamlPair& pair : node.pairs) add_scalars(pair.second, scalars);
}

bool is_system_path(const std::string& path) {
  return std::ranges::any_of(std::array{"/usr", "/bin", "/sbin"},
                             [&](const char* directory) { return is_within(path, directory); });
}

bool has_alphanumeric(const std::string& text) {
  return std::ranges::any_of(text, [](unsigned char letter) { return std::isalnum(letter) != 0; });
}

void add_once(std::vector<std::string>& list, const std::string& item) {
  if (list.size() < kMaxDirectories && std::ranges::count(list, item) == 0) list.push_back(item);
}

}  // namespace

Values inherited_variables() {
  JobSpec spec;
  jobs::inherit_environment(spec, {});
  Values values;
  for (const std::string& entry : spec.environment) {
    std::string name = entry.substr(0, entry.find('='));
    if (!name.starts_with("TROUPE_") && !text::is_one_of(name, {"PWD", "OLDPWD", "SHLVL", "_"}))
      values[name] = entry.substr(name.size() + 1);
  }
  return values;
}

const NameFinder::Source& NameFinder::source_of(const std::string& path) {
  auto [entry, is_new] = sources_.try_emplace(path);
  Source& source = entry->second;
  if (!is_new) return source;
  std::string first_line;
  if (auto start =
          files_.kind_of(path) == FileKind::executable ? read_file_part(path, 0, 128) : std::string();
      start && start->starts_with("#!"))
    first_line = start->substr(0, start->find('\n')) + " ";
  bool is_python = path.ends_with(".py") || first_line.find("python") != std::string::npos;
  bool is_shell = path.ends_with(".sh") || first_line.find("sh ") != std::string::npos;
  if (!is_python && !is_shell && !jobs::is_job_file(path)) return source;
  Result<std::string> content = read_file(path, kMaxSourceSize);
  if (!content) return source;
  if (is_python) return source = {{}, variables_in(*content)};
  if (is_shell) return source = {words_of_script(*content), variables_in(*content)};
  try {
    std::vector<std::string> scalars;
    add_scalars(settings::parse_yaml(text::to_utf8(*content, path), path), scalars);
    return source = {words_of_arguments(scalars), variables_in(*content), true};
  } catch (const InvalidArgument&) {
    return source;  // The command that reads the file reports the error.
  }
}

class NameFinder::Search {
 public:
  Search(NameFinder& finder, const Workflow& workflow, const Step& step)
      : finder_(finder), workflow_(workflow), step_(step), directories_{workflow.directory()} {}

  Names run() && {
    const settings::YamlNode& command = *step_.job.find("command");
    std::vector<std::string> texts;
    add_scalars(command, texts);
    std::vector<Word> words =
        command.items.empty() ? words_of_script(command.text) : words_of_arguments(texts);
    if (const settings::YamlNode* env = step_.job.find("env")) {
      for (const auto& [name, value] : env->pairs) {
        assigned_[name.text] = value.text;
        add_word({value.text, Word::Role::argument, true}, false);
      }
    }
    for (const std::string& text : texts) names_.variables.merge(variables_in(text));
    for (const Word& word : words) add_word(word, true);
    for (const std::string& input : step_.inputs) add_path(workflow_.path_of(input), {});
    for (std::size_t next = 0; next < found_files_.size(); ++next) follow(std::string(found_files_[next]));
    return std::move(names_);
  }

 private:
  std::optional<std::string> value_of(const std::string& name) const {
    if (name == "PWD") return ".";
    for (const Values* values :
         {&assigned_, &step_.item, &workflow_.parameters, &std::as_const(finder_.inherited_)}) {
      if (auto found = values->find(name); found != values->end()) return found->second;
    }
    return std::nullopt;
  }

  void add_word(const Word& word, bool is_direct) {
    if (word.text.size() > kMaxPathSize) return;
    ValueOf lookup = [this](const std::string& name) { return value_of(name); };
    std::string text =
        expand_variables(word.text.starts_with("~/") ? "$HOME" + word.text.substr(1) : word.text, lookup);
    if (text.empty() || text.size() > kMaxPathSize || text.find('\0') != std::string::npos) return;
    names_.uses_chmod |= text == "chmod";
    runs_troupe_ |= name_in(text) == "troupe";
    if (word.role == Word::Role::assignment) {
      assigned_[text.substr(0, text.find('='))] = text.substr(text.find('=') + 1);
      return;
    }
    if (word.role == Word::Role::directory) {
      for (const std::string& base : std::array{directories_.back(), directories_.front()})
        add_once(directories_, join_path(base, text));
      return;
    }
    if (word.role == Word::Role::module) add_module(text);
    bool is_command = word.role == Word::Role::program && text.find('/') == std::string::npos;
    if (is_command && !word.is_quoted) return;
    add_argument(text, word, is_direct && !is_command);
    if (word.is_quoted || text.find(' ') == std::string::npos) return;
    for (const std::string& part : text::split(text, ' ')) add_argument(part, word, is_direct);
  }

  void add_argument(const std::string& text, const Word& word, bool is_direct) {
    bool is_written = word.role == Word::Role::written;
    bool has_slash = text.find('/') != std::string::npos;
    bool is_pattern = (text.find_first_of("*?") != std::string::npos && (has_slash || !word.is_quoted)) ||
                      (!word.is_quoted && text.find(']', text.find('[')) != std::string::npos);
    for (const std::string& directory : directories_) {
      std::string path = join_path(directory, text);
      add_path(path, {is_direct, is_written});
      // A `*` without any letter is more often an operator.
      if (is_written || !is_pattern || !has_alphanumeric(text) || text.find('$') != std::string::npos)
        continue;
      names_.patterns.insert(path);
      for (const std::string& match : finder_.files_.matches_of(path))
        add_path(match, {.is_direct = is_direct, .is_match = true});
    }
  }

  void add_path(const std::string& path, const NamedPath& use) {
    auto [entry, is_new] = names_.paths.try_emplace(path);
    NamedPath& named = entry->second;
    named = {named.is_direct || use.is_direct, named.is_written || use.is_written,
             named.is_match || use.is_match};
    if (is_new && is_file(finder_.files_.kind_of(path))) found_files_.push_back(path);
  }

  void add_module(std::string module) {
    std::ranges::replace(module, '.', '/');
    for (const std::string& directory : directories_) add_path(join_path(directory, module + ".py"), {});
  }

  void follow(const std::string& path) {
    auto contains_path = [&](const std::string& output) {
      return is_within(path, workflow_.path_of(output));
    };
    if (names_.paths[path].is_written || is_system_path(path) || workflow_.untracked.has_path(path) ||
        path == workflow_.file.native() || std::ranges::any_of(step_.outputs, contains_path))
      return;
    const Source& source = finder_.source_of(path);
    if (source.needs_troupe && !runs_troupe_) return;
    if (source.needs_troupe) add_once(directories_, parent_of(path));
    names_.variables.insert(source.variables.begin(), source.variables.end());
    for (const Word& word : source.words) add_word(word, false);
  }

  NameFinder& finder_;
  const Workflow& workflow_;
  const Step& step_;
  std::vector<std::string> directories_;  // The workflow's, and those that the command changes to.
  std::vector<std::string> found_files_;
  Values assigned_;
  bool runs_troupe_ = false;
  Names names_;
};

Names NameFinder::find(const Workflow& workflow, const Step& step) {
  return step.is_job() ? Search(*this, workflow, step).run() : Names();
}

}  // namespace troupe::workflow
