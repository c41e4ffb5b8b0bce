// Declares commands and their options. These classes wrap CLI11, whose header adds about ten seconds to the
// compilation of every file that includes it. Only the sources of this directory may include that header.
//
// Methods that have the name of a CLI11 method also have its behavior. A command owns its subcommands and
// options, so pointers to them stay valid until the root is destroyed. Declaring a name twice, or looking up
// an undeclared one, is a programming error and throws std::runtime_error. Thread: main.
#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace troupe::tools {

// Returns what is wrong with a value, or an empty string if the value is valid.
using ValueCheck = std::function<std::string(const std::string& value)>;

// Each setter returns this option.
class Option {
 public:
  explicit Option(CLI::Option* native) : native_(native) {}

  Option* required();
  Option* check(ValueCheck check);
  Option* needs(const Option* other);
  Option* needs(const std::string& name);
  Option* excludes(const Option* other);
  Option* excludes(const std::string& name);
  // Sets the number of values of each occurrence.
  Option* expected(int count);
  Option* expected(int min, int max);
  Option* take_all();
  Option* allow_extra_args(bool allowed);

  // Omits the option from the help and from completion.
  Option* hide();
  Option* description(const std::string& text);
  Option* option_text(const std::string& metavar);
  Option* type_name(const std::string& name);
  Option* default_str(const std::string& text);
  Option* capture_default_str();
  const std::string& get_description() const;

  // Returns the number of values on the parsed command line.
  std::size_t count() const;

 private:
  CLI::Option* native_;
};

// The program or one of its subcommands.
class App {
 public:
  // Creates the root, which has the flag --version.
  App(const std::string& name, const std::string& description, const std::string& version);
  App(const App&) = delete;
  App& operator=(const App&) = delete;
  ~App();

  // The variables must outlive the parser. T must be one of the types that app.cpp instantiates.
  template <class T>
  Option* add_option(const std::string& names, T& to, const std::string& help);
  Option* add_option_function(const std::string& names, const std::function<void(const std::string&)>& store,
                              const std::string& help);
  Option* add_flag(const std::string& names, bool& to, const std::string& help);
  Option* get_option(const std::string& name);
  bool has_option(const std::string& name) const;

  App& add_subcommand(const std::string& name, const std::string& description);
  App& get_subcommand(const std::string& name);
  // Includes the hidden ones.
  const std::vector<std::unique_ptr<App>>& subcommands() const { return subcommands_; }
  // Returns null for the root.
  const App* get_parent() const { return parent_; }
  const std::string& get_name() const;

  // Omits the command from the help and from completion.
  void hide();
  // After one subcommand, the names of the others are ordinary words.
  void allow_one_subcommand();
  // The first unknown word and all words after it go to remaining().
  void prefix_command();
  // Unknown words go to remaining().
  void allow_extras();
  // A positional argument skips the words that its checks reject.
  void validate_positionals();
  std::string help() const;

  // These describe the parsed command line.
  bool parsed() const;
  std::size_t count(const std::string& option) const;
  const std::vector<std::string>& results(const std::string& option) const;
  std::vector<std::string> remaining() const;

  CLI::App& native() const { return *native_; }

 private:
  App(CLI::App* native, const App* parent);

  std::unique_ptr<CLI::App> root_;  // Null in a subcommand.
  CLI::App* native_;
  const App* parent_ = nullptr;
  std::vector<std::unique_ptr<App>> subcommands_;
  std::list<Option> options_;
};

// Converts text as the parser converts an option's value. T is std::int64_t, std::uint64_t or double.
template <class T>
bool parse_option_value(const std::string& text, T& value);
// Splits "a,b" at its commas. An empty text has one empty item.
std::vector<std::string> split_option_list(const std::string& text);

}  // namespace troupe::tools
