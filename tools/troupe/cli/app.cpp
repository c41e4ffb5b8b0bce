#include "tools/troupe/cli/app.h"

#include <CLI/CLI.hpp>

#include <cstdint>
#include <optional>
#include <stdexcept>
#include <utility>

namespace troupe::tools {

Option* Option::required() {
  native_->required();
  return this;
}

Option* Option::check(ValueCheck check) {
  native_->check(std::move(check));
  return this;
}

Option* Option::needs(const Option* other) {
  native_->needs(other->native_);
  return this;
}

Option* Option::needs(const std::string& name) {
  native_->needs(name);
  return this;
}

Option* Option::excludes(const Option* other) {
  native_->excludes(other->native_);
  return this;
}

Option* Option::excludes(const std::string& name) {
  native_->excludes(name);
  return this;
}

Option* Option::expected(int count) {
  native_->expected(count);
  return this;
}

Option* Option::expected(int min, int max) {
  native_->expected(min, max);
  return this;
}

Option* Option::take_all() {
  native_->take_all();
  return this;
}

Option* Option::allow_extra_args(bool allowed) {
  native_->allow_extra_args(allowed);
  return this;
}

Option* Option::hide() {
  native_->group("");
  return this;
}

Option* Option::description(const std::string& text) {
  native_->description(text);
  return this;
}

Option* Option::option_text(const std::string& metavar) {
  native_->option_text(metavar);
  return this;
}

Option* Option::type_name(const std::string& name) {
  native_->type_name(name);
  return this;
}

Option* Option::default_str(const std::string& text) {
  native_->default_str(text);
  return this;
}

Option* Option::capture_default_str() {
  native_->capture_default_str();
  return this;
}

const std::string& Option::get_description() const { return native_->get_description(); }

std::size_t Option::count() const { return native_->count(); }

App::App(const std::string& name, const std::string& description, const std::string& version)
    : root_(std::make_unique<CLI::App>(description, name)), native_(root_.get()) {
  native_->set_help_flag("-h,--help", "print this help");
  native_->set_version_flag("--version", version, "print the version");
}

App::App(CLI::App* native, const App* parent) : native_(native), parent_(parent) {}

App::~App() = default;

template <class T>
Option* App::add_option(const std::string& names, T& to, const std::string& help) {
  return &options_.emplace_back(native_->add_option(names, to, help));
}

template Option* App::add_option(const std::string&, std::string&, const std::string&);
template Option* App::add_option(const std::string&, std::vector<std::string>&, const std::string&);
template Option* App::add_option(const std::string&, std::optional<std::string>&, const std::string&);
template Option* App::add_option(const std::string&, std::vector<double>&, const std::string&);
template Option* App::add_option(const std::string&, double&, const std::string&);
template Option* App::add_option(const std::string&, std::uint16_t&, const std::string&);
template Option* App::add_option(const std::string&, std::int32_t&, const std::string&);
template Option* App::add_option(const std::string&, std::uint32_t&, const std::string&);
template Option* App::add_option(const std::string&, std::int64_t&, const std::string&);
template Option* App::add_option(const std::string&, std::uint64_t&, const std::string&);
template Option* App::add_option(const std::string&, std::optional<std::uint16_t>&, const std::string&);
template Option* App::add_option(const std::string&, std::optional<std::int32_t>&, const std::string&);
template Option* App::add_option(const std::string&, std::optional<std::uint32_t>&, const std::string&);
template Option* App::add_option(const std::string&, std::optional<std::int64_t>&, const std::string&);
template Option* App::add_option(const std::string&, std::optional<std::uint64_t>&, const std::string&);

Option* App::add_option_function(const std::string& names,
                                 const std::function<void(const std::string&)>& store,
                                 const std::string& help) {
  return &options_.emplace_back(native_->add_option_function<std::string>(names, store, help));
}

Option* App::add_flag(const std::string& names, bool& to, const std::string& help) {
  return &options_.emplace_back(native_->add_flag(names, to, help));
}

Option* App::get_option(const std::string& name) { return &options_.emplace_back(native_->get_option(name)); }

bool App::has_option(const std::string& name) const { return native_->get_option_no_throw(name) != nullptr; }

App& App::add_subcommand(const std::string& name, const std::string& description) {
  std::unique_ptr<App> subcommand(new App(native_->add_subcommand(name, description), this));
  return *subcommands_.emplace_back(std::move(subcommand));
}

App& App::get_subcommand(const std::string& name) {
  for (const auto& subcommand : subcommands_)
    if (subcommand->get_name() == name) return *subcommand;
  throw std::runtime_error(get_name() + " has no subcommand " + name);
}

const std::string& App::get_name() const { return native_->get_name(); }

void App::hide() { native_->group(""); }

void App::allow_one_subcommand() { native_->require_subcommand(0, 1); }

void App::prefix_command() { native_->prefix_command(); }

void App::allow_extras() { native_->allow_extras(); }

void App::validate_positionals() { native_->validate_positionals(); }

std::string App::help() const { return native_->help(); }

bool App::parsed() const { return native_->parsed(); }

std::size_t App::count(const std::string& option) const { return native_->count(option); }

const std::vector<std::string>& App::results(const std::string& option) const {
  return native_->get_option(option)->results();
}

std::vector<std::string> App::remaining() const { return native_->remaining(); }

template <class T>
bool parse_option_value(const std::string& text, T& value) {
  return CLI::detail::lexical_cast(text, value);
}

template bool parse_option_value(const std::string&, std::int64_t&);
template bool parse_option_value(const std::string&, std::uint64_t&);
template bool parse_option_value(const std::string&, double&);

std::vector<std::string> split_option_list(const std::string& text) { return CLI::detail::split(text, ','); }

}  // namespace troupe::tools
