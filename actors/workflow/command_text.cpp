#include "actors/workflow/command_text.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <utility>

#include "core/text/strings.h"

namespace troupe::workflow {
namespace {

using Role = Word::Role;

constexpr int kMaxNesting = 3;
constexpr std::size_t kMaxBraceWordSize = 256;
constexpr std::size_t kMaxAlternatives = 64;

bool is_name_letter(unsigned char letter) { return std::isalnum(letter) != 0 || letter == '_'; }
bool is_among(char letter, std::string_view letters) { return letters.find(letter) != letters.npos; }

std::string_view name_at(std::string_view text, std::size_t start) {
  std::size_t end = std::min(start, text.size());
  while (end < text.size() && is_name_letter(text[end])) ++end;
  return end > start ? text.substr(start, end - start) : "";
}

// Splits at the spaces and operators outside of quotes.
class WordSplitter {
 public:
  std::vector<Word> split(std::string_view script) && {
    for (std::size_t at = 0; at < script.size(); ++at) {
      char letter = script[at];
      if (letter == '\\' && quote_ != '\'' && at + 1 < script.size()) {
        if (script[++at] != '\n') word_.text += script[at];
      } else if (letter == quote_ || (quote_ == 0 && is_among(letter, "\"'"))) {
        quote_ = quote_ == 0 ? letter : '\0';
        word_.is_quoted = true;
      } else if (quote_ == 0 && letter == '#' && word_.text.empty()) {
        at = std::min(script.find('\n', at), script.size()) - 1;
      } else if (quote_ == 0 && is_among(letter, " \t\r\n;&|()`<>")) {
        end_word();
        if (letter == '>') next_ = Role::written;
        if (is_among(letter, "\n;&|(`")) next_ = Role::program;
        if (is_among(letter, "\n;&|(`<")) is_tee_ = false;
      } else {
        word_.text += letter;
      }
    }
    end_word();
    return std::move(words_);
  }

  std::vector<Word> classify(const std::vector<std::string>& arguments) && {
    for (const std::string& argument : arguments) {
      word_ = {argument, Role::argument, true};
      end_word();
    }
    return std::move(words_);
  }

 private:
  void end_word() {
    Word word = std::exchange(word_, {});
    if (word.text.empty()) return;
    word.role = std::exchange(next_, Role::argument);
    if (is_tee_) word.role = Role::written;
    is_tee_ |= word.role == Role::program && word.text == "tee";
    std::size_t equals = word.text.find('=');
    if (word.role == Role::program && equals != std::string::npos &&
        is_variable_name(word.text.substr(0, equals)))
      word.role = Role::assignment;
    if (word.role == Role::assignment ||
        (word.role == Role::program &&
         text::is_one_of(word.text, {"export", "env", "exec", "time", "if", "then", "else", "do", "{", "!"})))
      next_ = Role::program;
    if (word.text == "cd" || word.text == "pushd") next_ = Role::directory;
    if (word.text == "-m") next_ = Role::module;
    words_.push_back(std::move(word));
  }

  std::vector<Word> words_;
  Word word_;
  Role next_ = Role::program;
  char quote_ = 0;
  bool is_tee_ = false;
};

// Takes the text inside of {a,b} or {1..3}. A wildcard stands for a long or unusual range.
std::vector<std::string> choices_of(const std::string& inside) {
  constexpr std::size_t kMaxDigits = 9;
  if (inside.find(',') != std::string::npos) return text::split(inside, ',');
  std::size_t dots = inside.find("..");
  if (dots == std::string::npos) return {};
  std::array ends{inside.substr(0, dots), inside.substr(dots + 2)};
  std::size_t width = 0;
  for (const std::string& end : ends) {
    if (end.empty() || end.size() > kMaxDigits || !text::is_digits(end)) return {"*"};
    if (end.starts_with('0')) width = std::max(width, end.size());
  }
  auto [first, last] = std::minmax({std::stoul(ends[0]), std::stoul(ends[1])});
  if (last - first >= kMaxAlternatives) return {"*"};
  std::vector<std::string> choices;
  for (auto number = first; number <= last; ++number)
    choices.push_back(fmt::format("{:0{}}", number, std::max<std::size_t>(width, 1)));
  return choices;
}

// Expands the braces, and returns nothing if there are none.
std::vector<std::string> alternatives_of(const std::string& word) {
  if (word.size() > kMaxBraceWordSize || word.find('{') == std::string::npos) return {};
  std::vector<std::string> starts = {""};
  std::size_t done = 0;
  for (std::size_t open = word.find('{'); open != std::string::npos; open = word.find('{', open + 1)) {
    std::size_t close = word.find_first_of("{}", open + 1);
    if (close == std::string::npos || word[close] == '{' || (open > 0 && word[open - 1] == '$')) continue;
    std::vector<std::string> choices = choices_of(word.substr(open + 1, close - open - 1));
    if (choices.empty()) continue;
    if (starts.size() > 1 && starts.size() * choices.size() > kMaxAlternatives) choices = {"*"};
    for (const std::string& start : std::exchange(starts, {})) {
      for (const std::string& choice : choices)
        starts.emplace_back(start).append(word, done, open - done).append(choice);
    }
    done = close + 1;
  }
  if (done == 0) return {};
  for (std::string& start : starts) start.append(word, done);
  std::erase(starts, "*");  // A range on its own usually counts the rounds of a loop.
  return starts;
}

void add_with_inner_words(const Word& word, int depth, std::vector<Word>& words) {
  words.push_back(word);
  if (depth == kMaxNesting) return;
  if (word.text.find_first_of(" \t\n\"'(<>;|") != std::string::npos) {
    for (Word& inner : WordSplitter().split(word.text)) {
      inner.is_quoted = true;
      if (inner.text != word.text && word.role != Role::written)
        add_with_inner_words(inner, depth + 1, words);
    }
  }
  std::vector<std::string> alternatives =
      depth == 0 ? alternatives_of(word.text) : std::vector<std::string>();
  for (const std::string& one : alternatives) words.push_back({one, word.role, word.is_quoted});
  if (word.role == Role::written || !alternatives.empty()) return;
  // The first is the value of an option, which may contain further separators.
  if (std::size_t equals = word.text.find('='); equals != std::string::npos)
    words.push_back({word.text.substr(equals + 1), Role::argument, word.is_quoted});
  std::string pieces = word.text;
  std::ranges::replace_if(pieces, [](char letter) { return is_among(letter, "=,:@[]"); }, '\0');
  if (pieces == word.text) return;
  for (std::string& piece : text::split(pieces, '\0')) {
    if (!piece.empty() && piece.find_first_of("*?") == std::string::npos)
      words.push_back({std::move(piece), Role::argument, true});
  }
}

std::vector<Word> with_inner_words(const std::vector<Word>& outer) {
  std::vector<Word> words;
  std::vector<std::string> texts;
  texts.reserve(outer.size());
  for (const Word& word : outer) {
    add_with_inner_words(word, 0, words);
    texts.push_back(word.text);
  }
  // The patterns and braces in the code of an inner shell are not quoted for that shell.
  for (const CodeArgument& code : code_arguments_in(texts)) {
    if (!code.is_shell) continue;
    for (const Word& word : WordSplitter().split(texts[code.index])) {
      if (word.role == Role::argument) add_with_inner_words(word, 0, words);
    }
  }
  return words;
}

// The letters are those of options.
struct Interpreter {
  std::string_view name, code_letters, value_letters = {};
  bool is_shell = false;
};

std::optional<Interpreter> interpreter_named(std::string_view program) {
  constexpr std::array<Interpreter, 11> kInterpreters = {{{"python", "c", "WX"},
                                                          {"pypy", "c", "WX"},
                                                          {"perl", "eE", "I"},
                                                          {"ruby", "e", "Ir"},
                                                          {"node", "ep", "r"},
                                                          {"Rscript", "e"},
                                                          {"R", "e"},
                                                          {"julia", "eE", "tp"},
                                                          {"lua", "e", "l"},
                                                          {"php", "r", "d"},
                                                          {"fish", "c"}}};
  program.remove_prefix(program.rfind('/') + 1);
  program = program.substr(0, program.find_last_not_of("0123456789.") + 1);
  if (text::is_one_of(program, {"sh", "bash", "dash", "ash", "ksh", "zsh"}))
    return Interpreter{"sh", "c", "oO", true};
  if (text::is_one_of(program, {"awk", "gawk", "mawk"})) return Interpreter{"awk", "", "vF"};
  auto found = std::ranges::find(kInterpreters, program, &Interpreter::name);
  return found == kInterpreters.end() ? std::nullopt : std::optional(*found);
}

// Reads the options of the interpreter at `start`, and returns the position of the last one.
std::size_t add_code_arguments(const std::vector<std::string>& arguments, std::size_t start,
                               const Interpreter& interpreter, std::vector<CodeArgument>& found) {
  bool expects_code = interpreter.code_letters.empty();
  for (std::size_t at = start + 1; at < arguments.size(); ++at) {
    std::string_view word = arguments[at];
    if (word.size() < 2 || !word.starts_with('-')) {
      if (!expects_code) return at - 1;
      found.push_back({at, start, interpreter.is_shell});
      if (!is_among('e', interpreter.code_letters)) return at;
      expects_code = false;  // There may be several -e.
    } else if (word.starts_with("--eval=") ||
               (!interpreter.is_shell && word.size() > 2 && is_among(word[1], interpreter.code_letters) &&
                word.find_first_of(" ($") != word.npos)) {
      found.push_back({at, start, false});
    } else if (word.starts_with("--")) {
      expects_code |= word == "--eval" || word == "--print";
    } else if (word == "-f" && interpreter.code_letters.empty()) {
      return at;
    } else {
      expects_code |= interpreter.is_shell ? word.find('c') != word.npos
                                           : is_among(word.back(), interpreter.code_letters) &&
                                                 !is_among(word[1], interpreter.value_letters);
      if (is_among(word.back(), interpreter.value_letters) && (interpreter.is_shell || word.size() == 2))
        ++at;
    }
  }
  return arguments.size();
}

}  // namespace

std::vector<Word> words_of_script(std::string_view script) {
  return with_inner_words(WordSplitter().split(script));
}

std::vector<Word> words_of_arguments(const std::vector<std::string>& arguments) {
  return with_inner_words(WordSplitter().classify(arguments));
}

std::vector<CodeArgument> code_arguments_in(const std::vector<std::string>& arguments) {
  std::vector<CodeArgument> found;
  for (std::size_t at = 0; at < arguments.size(); ++at) {
    if (std::optional<Interpreter> interpreter = interpreter_named(arguments[at]))
      at = add_code_arguments(arguments, at, *interpreter, found);
  }
  return found;
}

std::set<std::string> variables_in(std::string_view text) {
  std::set<std::string> names;
  for (const std::string& line : text::split(text, '\n')) {
    bool takes_all = false;
    for (const char* sign : {"((", "environ", "getenv", "printenv", "ENV"})
      takes_all |= line.find(sign) != std::string::npos;
    for (std::size_t at = 0; at < line.size(); ++at) {
      std::string_view name = name_at(line, at);
      std::string_view before = std::string_view(line).substr(0, at);
      if (is_variable_name(name) && (takes_all || before.ends_with('$') || before.ends_with("${") ||
                                     before.ends_with("${#") || before.ends_with("${!")))
        names.emplace(name);
      at += name.size();
    }
  }
  return names;
}

bool is_variable_name(std::string_view name) {
  return !name.empty() && name_at(name, 0) == name && !text::is_digits(name.substr(0, 1));
}

std::string expand_variables(std::string_view text, const ValueOf& value_of) {
  std::string expanded;
  for (std::size_t at = 0; at < text.size(); ++at) {
    std::size_t braces = text.substr(at).starts_with("${") ? 1 : 0;
    std::string_view name = text[at] == '$' ? name_at(text, at + 1 + braces) : "";
    bool is_complete = !name.empty() && (braces == 0 || text.substr(at + 2 + name.size()).starts_with('}'));
    if (std::optional<std::string> value = is_complete ? value_of(std::string(name)) : std::nullopt) {
      expanded += *value;
      at += name.size() + 2 * braces;
    } else {
      expanded += text[at];
    }
  }
  return expanded;
}

}  // namespace troupe::workflow
