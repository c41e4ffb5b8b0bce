#include "actors/support/settings/value.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <nlohmann/json.hpp>

#include "core/text/strings.h"

namespace troupe::settings {
namespace {

using Json = nlohmann::ordered_json;

struct ToJson {
  Json operator()(std::monostate) const { return nullptr; }
  Json operator()(const JsonText& json) const { return Json::parse(json.text); }
  // JSON has no NaN or infinity.
  Json operator()(double number) const {
    return std::isfinite(number) ? Json(number) : Json(show_number(number));
  }
  template <class T>
  Json operator()(const T& plain) const {
    return plain;
  }
};

Json json_of(const Value& value) { return std::visit(ToJson(), value); }

}  // namespace

std::string show_number(double number) {
  char text[32];
  return {text, std::to_chars(text, text + sizeof text, number).ptr};
}

std::string show(const Value& value) {
  struct {
    std::string operator()(std::monostate) const { return "None"; }
    std::string operator()(bool boolean) const { return boolean ? "True" : "False"; }
    std::string operator()(std::int64_t number) const { return std::to_string(number); }
    std::string operator()(double number) const { return show_number(number); }
    std::string operator()(const std::string& text) const { return text; }
    std::string operator()(const JsonText& json) const { return json.text; }
  } visitor;
  return std::visit(visitor, value);
}

std::string to_json(const Value& value) { return text::dump_json(json_of(value)); }

std::string to_json(const Parameters& parameters) {
  Json all = Json::object();
  for (const auto& [name, value] : parameters) {
    Json* at = &all;
    std::size_t from = 0;
    for (std::size_t dot; (dot = name.find('.', from)) != name.npos; from = dot + 1) {
      // A parameter named like the prefix keeps its key, so this name cannot be nested.
      std::string_view prefix(name.data(), dot);
      if (std::any_of(parameters.begin(), parameters.end(),
                      [&](const auto& one) { return one.first == prefix; }))
        break;
      at = &(*at)[name.substr(from, dot - from)];
    }
    (*at)[name.substr(from)] = json_of(value);
  }
  return text::dump_json(all);
}

}  // namespace troupe::settings
