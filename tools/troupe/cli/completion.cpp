// troupe completion bash: made from the commands and options that this executable knows.
#include <cstdio>

#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/command.h"

namespace troupe::tools {
namespace {

std::string words_of(const App& app) {
  std::string words;
  for (const auto* sub : subcommands_of(app)) words += " " + sub->get_name();
  for (const auto& name : documented_options(app)) words += " " + name;
  if (app.get_name() == "list" && app.get_parent()->get_parent() == nullptr)
    words += " nodes actors jobs objects";
  if (app.get_name() == "completion") words += " bash";
  return words.empty() ? words : words.substr(1);
}

void print_bash(const App& root) {
  std::string commands, cases, nested_cases;
  for (const auto* sub : subcommands_of(root)) {
    commands += (commands.empty() ? "" : " ") + sub->get_name();
    cases += "    " + sub->get_name() + ") words=\"" + words_of(*sub) + "\" ;;\n";
    for (const auto* nested : subcommands_of(*sub)) {
      nested_cases +=
          "    " + sub->get_name() + "/" + nested->get_name() + ") words=\"" + words_of(*nested) + "\" ;;\n";
    }
  }
  std::printf(
      "# bash completion for troupe; use it with: source <(troupe completion bash)\n"
      "_troupe() {\n"
      "  local word=\"${COMP_WORDS[COMP_CWORD]}\" words=\"%s\"\n"
      "  [ \"$COMP_CWORD\" -gt 1 ] && case \"${COMP_WORDS[1]}\" in\n%s  esac\n"
      "  [ \"$COMP_CWORD\" -gt 2 ] && case \"${COMP_WORDS[1]}/${COMP_WORDS[2]}\" in\n%s  esac\n"
      "  COMPREPLY=($(compgen -W \"$words\" -- \"$word\"))\n"
      "  [ \"${COMP_WORDS[1]}\" = run ] && [ \"$COMP_CWORD\" -gt 1 ] && [ \"${word#-}\" = \"$word\" ] &&\n"
      "    COMPREPLY+=($(compgen -f -- \"$word\"))\n"
      "  return 0\n"
      "}\n"
      "complete -o filenames -F _troupe troupe\n",
      commands.c_str(), cases.c_str(), nested_cases.c_str());
}

}  // namespace

Run add_completion(App& app) {
  auto shell = std::make_shared<std::string>();
  limit_to(app.add_option("SHELL", *shell, "shell to generate the script for"), {"bash"})->required();
  set_help(app, {.examples = {"troupe completion bash > ~/.troupe-completion.bash"}});
  return [&app, shell] {
    print_bash(*app.get_parent());
    return kOk;
  };
}

}  // namespace troupe::tools
