#include "actors/python/native/typed_method.h"

#include <algorithm>
#include <mutex>
#include <set>
#include <unordered_map>

#include "runtime/call/interface.h"

namespace troupe::python {
namespace {

using codec_internal::Form;
using codec_internal::Keys;
using codec_internal::Meaning;

constexpr std::size_t kMaxCachedMethods = 4096;
constexpr int kMaxVisitedTypes = 256;

bool is_number_type(const ValueType& type) { return type.form <= Form::floating_point; }

// Returns whether Python's values of two types can look the same.
bool are_confusable(std::pair<Kind, const ValueType*> first, std::pair<Kind, const ValueType*> second) {
  auto [low, high] = std::minmax(first.first, second.first);
  if (low != high)
    return (low == Kind::list && high == Kind::pairs) || (low == Kind::map && high == Kind::structure);
  if (low == Kind::tuple) return first.second->parts.size() == second.second->parts.size();
  return low != Kind::structure || std::ranges::is_permutation(first.second->fields, second.second->fields);
}

}  // namespace

std::shared_ptr<const TypedMethod> TypedMethod::parse(const std::string& text) {
  static std::mutex mutex;
  static auto* const known = new std::unordered_map<std::string, std::shared_ptr<const TypedMethod>>;
  std::lock_guard lock(mutex);
  if (auto found = known->find(text); found != known->end()) return found->second;
  if (known->size() == kMaxCachedMethods) known->clear();
  return known->emplace(text, std::make_shared<TypedMethod>(text)).first->second;
}

TypedMethod::TypedMethod(std::string text)
    : Signature(codec_internal::parse_signature(text)),
      text_(std::move(text)),
      key_(MethodSignature{name, text_, ""}.key()) {
  for (const ValueType& type : types) kinds_.push_back(classify(type));
  for (const ValueType& type : types) {
    if (problem_.empty()) problem_ = find_problem(type);
  }
}

Kind TypedMethod::classify(const ValueType& type) const {
  constexpr std::uint64_t kMaxNumberSize = 8;
  if (is_number_type(type) && type.size > kMaxNumberSize) return Kind::unsupported;
  switch (type.form) {
    case Form::boolean:
      return Kind::boolean;
    case Form::signed_integer:
    case Form::unsigned_integer:
      return Kind::integer;
    case Form::floating_point:
      return type.size < sizeof(float) ? Kind::unsupported : Kind::real;
    case Form::enumeration:
    case Form::duration:
      return is_number_type(part(type)) ? Kind::wrapper : Kind::unsupported;
    case Form::structure:
      return type.fields.size() == type.parts.size() ? Kind::structure : Kind::tuple;
    case Form::tuple:
      return type.parts.empty() ? Kind::none : Kind::tuple;
    case Form::array:
      return type.meaning == Meaning::complex && part(type).form == Form::floating_point ? Kind::complex
                                                                                         : Kind::list;
    case Form::optional:
    case Form::unique_pointer:
      return Kind::optional;
    case Form::variant:
      return Kind::variant;
    case Form::shared_pointer:
      return Kind::unsupported;
    case Form::custom:
      if (type.meaning != Meaning::none) return Kind::object;
      if (type.name == "troupe::Tensor") return Kind::tensor;
      return type.name == "handle" ? Kind::actor : Kind::unsupported;
    case Form::sequence:
      break;
  }
  const ValueType& element = part(type);
  if (type.meaning == Meaning::text) return element.size <= sizeof(char32_t) ? Kind::text : Kind::unsupported;
  int budget = kMaxVisitedTypes;
  bool has_keys = type.size == static_cast<std::uint64_t>(Keys::unique) && is_hashable(element, budget);
  if (type.parts.size() == 2) return has_keys ? Kind::map : Kind::pairs;
  if (has_keys) return Kind::set;
  const ValueType& number =
      element.name == "std::byte" && element.form == Form::enumeration ? part(element) : element;
  return type.size == 0 && number.form == Form::unsigned_integer && number.size == 1 ? Kind::bytes
                                                                                     : Kind::list;
}

bool TypedMethod::is_hashable(const ValueType& type, int& budget) const {
  if (is_number_type(type) || type.meaning == Meaning::text) return true;
  bool is_immutable = type.form == Form::enumeration || type.form == Form::duration ||
                      type.form == Form::tuple || type.form == Form::optional;
  return is_immutable && --budget > 0 &&
         std::ranges::all_of(type.parts, [&](std::uint32_t one) { return is_hashable(types[one], budget); });
}

std::vector<std::pair<Kind, const ValueType*>> TypedMethod::alternatives_of(const ValueType& type) const {
  std::vector<std::pair<Kind, const ValueType*>> found;
  std::vector<const ValueType*> waiting{&type};
  for (int budget = kMaxVisitedTypes; !waiting.empty() && budget > 0; --budget) {
    const ValueType& next = *waiting.back();
    waiting.pop_back();
    Kind kind = kind_of(next);
    if (kind != Kind::optional && kind != Kind::variant && kind != Kind::wrapper) {
      found.emplace_back(kind, &next);
      continue;
    }
    if (kind == Kind::optional) found.emplace_back(Kind::none, &next);
    for (std::uint32_t one : next.parts) waiting.push_back(&types[one]);
  }
  return found;
}

bool TypedMethod::has_same_type(std::uint32_t type, const TypedMethod& other,
                                std::uint32_t others_type) const {
  std::set<std::pair<std::uint32_t, std::uint32_t>> seen;
  for (std::vector waiting{std::pair(type, others_type)}; !waiting.empty();) {
    auto pair = waiting.back();
    waiting.pop_back();
    if (!seen.insert(pair).second) continue;
    const ValueType &first = types[pair.first], &second = other.types[pair.second];
    if (first.form != second.form || first.meaning != second.meaning || first.size != second.size ||
        first.fields != second.fields || first.parts.size() != second.parts.size() ||
        (first.form != Form::structure && first.name != second.name))
      return false;
    for (std::size_t i = 0; i < first.parts.size(); ++i)
      waiting.emplace_back(first.parts[i], second.parts[i]);
  }
  return true;
}

std::string TypedMethod::find_problem(const ValueType& type) const {
  Kind kind = kind_of(type);
  if (kind == Kind::unsupported) {
    if (type.form == Form::custom)
      return (type.name.empty() ? "a type" : type.name) + " has custom serialization";
    return "Python has no equivalent of " + text_of(type);
  }
  if (type.meaning == Meaning::plain_object) {
    const ValueType& referent = part(type);
    if (referent.form != Form::sequence || referent.parts.size() != 1 ||
        !is_number_type(unwrapped(part(referent))))
      return "an object of " + text_of(referent) + " has the memory layout of C++";
  }
  if (kind != Kind::optional && kind != Kind::variant) return "";
  auto alternatives = alternatives_of(type);
  for (std::size_t i = 0; i < alternatives.size(); ++i) {
    for (std::size_t j = 0; j < i; ++j) {
      if (are_confusable(alternatives[i], alternatives[j]))
        return "Python cannot tell the alternatives of " + text_of(type) + " apart";
    }
  }
  return "";
}

}  // namespace troupe::python
