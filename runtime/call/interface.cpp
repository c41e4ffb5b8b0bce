#include "runtime/call/interface.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <map>
#include <mutex>
#include <optional>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "core/base/throws_error.h"
#include "core/codec/archive.h"
#include "core/codec/conversion.h"
#include "runtime/call/method_names.h"

namespace troupe {
namespace {

std::vector<const InterfaceEntry*>& entries() {
  static std::vector<const InterfaceEntry*> all;
  return all;
}

std::string names_of(const ClassInterface& from) {
  std::string text;
  for (const MethodSignature& method : from.methods) text += (text.empty() ? "" : ", ") + method.name;
  return text.empty() ? "none" : text;
}

// The layout of release 0.2: for each class its name, and for each method its name, parameters and result.
using PlainInterfaces = std::vector<std::pair<std::string, std::vector<std::array<std::string, 3>>>>;

constexpr std::uint8_t kExtensionVersion = 1;

void write_plain(Writer& to, const Interfaces& all, bool callbacks_only) {
  PlainInterfaces plain;
  for (const ClassInterface& one : all) {
    if (one.callbacks_only != callbacks_only) continue;
    auto& methods = plain.emplace_back(one.name, PlainInterfaces::value_type::second_type()).second;
    for (const MethodSignature& method : one.methods)
      methods.push_back({method.name, method.takes, method.gives});
  }
  encode(to, plain);
}

void read_plain(Reader& from, Interfaces& all, bool callbacks_only) {
  PlainInterfaces plain;
  decode(from, plain);
  for (const auto& [name, methods] : plain) {
    ClassInterface one{name, {}, callbacks_only};
    for (const auto& [method, takes, gives] : methods) one.methods.push_back({method, takes, gives});
    all.push_back(std::move(one));
  }
}

void write_member_names(Writer& to, const Interfaces& all) {
  std::vector<const member_names::Types*> lists;
  for (const ClassInterface& one : all) {
    if (one.callbacks_only) continue;
    for (const MethodSignature& method : one.methods) {
      lists.push_back(&method.takes_names);
      lists.push_back(&method.gives_names);
    }
  }
  encode(to, member_names::encode_lists(lists));
}

void read_member_names(Reader& from, Interfaces& all) {
  std::string encoded;
  decode(from, encoded);
  std::vector<member_names::Types> lists = member_names::decode_lists(encoded);
  if (lists.empty()) return;
  std::size_t next = 0;
  for (ClassInterface& one : all) {
    for (MethodSignature& method : one.methods) {
      method.takes_names = std::move(lists.at(next++));
      method.gives_names = std::move(lists.at(next++));
    }
  }
}

// Each distinct schema is stored once. The methods refer to them in the order of write_member_names().
void write_schemas(Writer& to, const Interfaces& all) {
  std::vector<std::string> distinct;
  std::vector<std::uint32_t> indexes;
  auto add = [&](const std::string& schema) {
    auto known = std::find(distinct.begin(), distinct.end(), schema);
    if (known == distinct.end()) known = distinct.insert(known, schema);
    indexes.push_back(static_cast<std::uint32_t>(known - distinct.begin()));
  };
  for (const ClassInterface& one : all) {
    if (one.callbacks_only) continue;
    for (const MethodSignature& method : one.methods) {
      add(method.takes_schema);
      add(method.gives_schema);
    }
  }
  encode(to, distinct);
  encode(to, indexes);
}

void read_schemas(Reader& from, Interfaces& all) {
  std::vector<std::string> distinct;
  std::vector<std::uint32_t> indexes;
  decode(from, distinct);
  decode(from, indexes);
  std::size_t next = 0;
  for (ClassInterface& one : all) {
    if (one.callbacks_only) continue;
    for (MethodSignature& method : one.methods) {
      method.takes_schema = distinct.at(indexes.at(next++));
      method.gives_schema = distinct.at(indexes.at(next++));
    }
  }
}

// Overloads can have the same structure, so one whose member names agree as well is preferred.
auto find_counterpart(const MethodSignature& wanted, const std::vector<MethodSignature>& methods) {
  auto identical = std::find(methods.begin(), methods.end(), wanted);
  if (identical != methods.end()) return identical;
  return std::find_if(methods.begin(), methods.end(), [&](const MethodSignature& method) {
    return method.name == wanted.name && method.takes == wanted.takes && method.gives == wanted.gives;
  });
}

Result<const ValueConversion*> convert_between(const std::string& from, const std::string& to,
                                               const ValueConversion::Subject& subject,
                                               const std::string& difference) {
  if (from.empty() || to.empty()) return Error(ErrorKind::mismatch, difference);
  auto conversion = ValueConversion::between(from, to, subject);
  if (conversion) return conversion;
  return Error(ErrorKind::mismatch, fmt::format("{}: {}", difference, conversion.error().message));
}

Result<MethodMatch> match_types(const MethodSignature& wanted, const ClassInterface& to, std::size_t number,
                                MatchNames names) {
  const MethodSignature& other = to.methods[number];
  std::string what = fmt::format("the method {} of class {}", other.name, to.name);
  MethodMatch match{static_cast<std::uint16_t>(number)};
  std::string moved;
  if (wanted.takes == other.takes) {
    moved = member_names::find_conflict(wanted.takes_names, other.takes_names, names.from, names.to);
  } else {
    auto conversion = convert_between(wanted.takes_schema, other.takes_schema, {true, names.from, names.to},
                                      fmt::format("{} takes ({}) in {} and ({}) in {}", what, wanted.takes,
                                                  names.from, other.takes, names.to));
    if (!conversion) return conversion.error();
    match.arguments = *conversion;
  }
  // The signatures for other languages describe the result in `takes`.
  if (wanted.gives != other.gives || (wanted.gives.empty() && match.arguments != nullptr)) {
    bool are_alike = wanted.gives.starts_with(kStreamPrefix) == other.gives.starts_with(kStreamPrefix);
    auto conversion = convert_between(are_alike ? other.gives_schema : "", wanted.gives_schema,
                                      {false, names.to, names.from},
                                      fmt::format("{} returns {} in {} and {} in {}", what, wanted.gives,
                                                  names.from, other.gives, names.to));
    if (!conversion) return conversion.error();
    match.result = *conversion;
  } else if (moved.empty()) {
    moved = member_names::find_conflict(wanted.gives_names, other.gives_names, names.from, names.to);
  }
  if (moved.empty()) return match;
  return Error(ErrorKind::mismatch, fmt::format("the types of {} differ: {}", what, moved));
}

struct KeptSignatures {
  static KeptSignatures& get() {
    static auto* const all = new KeptSignatures;  // Threads may outlive main.
    return *all;
  }
  std::mutex mutex;
  std::multimap<std::uint64_t, MethodSignature> by_key;
  std::map<std::uint64_t, std::string> names;  // See method_names.h.
};

}  // namespace

std::uint64_t MethodSignature::key() const {
  std::string all = name + '\0' + takes + '\0' + gives;
  return XXH3_64bits(all.data(), all.size()) | 1;  // 0 means no key.
}

std::string encode_interfaces(const Interfaces& all) {
  Writer to;
  write_plain(to, all, false);
  encode(to, kExtensionVersion);
  write_member_names(to, all);
  write_plain(to, all, true);
  write_schemas(to, all);
  return {reinterpret_cast<const char*>(to.bytes().data()), to.size()};
}

Result<Interfaces> decode_interfaces(std::span<const std::byte> from) {
  Interfaces all;
  try {
    Reader reader(from);
    read_plain(reader, all, false);
    std::uint8_t extension = 0;
    if (reader.remaining() > 0) decode(reader, extension);
    if (extension == kExtensionVersion) {
      read_member_names(reader, all);
      read_plain(reader, all, true);
      if (reader.remaining() > 0) read_schemas(reader, all);
    }
  } catch (...) {
    return codec_error(ErrorKind::internal, "a method list could not be decoded");
  }
  return all;
}

const ClassInterface* find_in(const Interfaces& all, const std::string& class_name) {
  auto at = std::find_if(all.begin(), all.end(), [&](const auto& one) { return one.name == class_name; });
  return at == all.end() ? nullptr : &*at;
}

Result<MethodMatch> match_method(const MethodSignature& wanted, const ClassInterface& to, MatchNames names) {
  auto same = find_counterpart(wanted, to.methods);
  if (same != to.methods.end()) return match_types(wanted, to, same - to.methods.begin(), names);
  std::optional<Result<MethodMatch>> found;
  for (std::size_t number = 0; number < to.methods.size(); ++number) {
    if (to.methods[number].name != wanted.name) continue;
    Result<MethodMatch> match = match_types(wanted, to, number, names);
    if (found && *found && match) {
      return Error(
          ErrorKind::mismatch,
          fmt::format("the method {} of class {} has other types in {}, where it fits several overloads",
                      wanted.name, to.name, names.to));
    }
    if (!found || match) found.emplace(std::move(match));
  }
  if (found) return std::move(*found);
  return Error(ErrorKind::mismatch,
               fmt::format("the method {} of class {} does not exist in {}, which has {}", wanted.name,
                           to.name, names.to, names_of(to)));
}

MethodMap::MethodMap(const ClassInterface& from, const ClassInterface& to, Names names) {
  for (const MethodSignature& wanted : from.methods) entries_.push_back(match_method(wanted, to, names));
}

Result<std::uint16_t> MethodMap::operator()(std::uint16_t method) const {
  auto found = match(method);
  return found ? Result<std::uint16_t>(found->number) : found.error();
}

Result<MethodMatch> MethodMap::match(std::uint16_t method) const {
  if (method < entries_.size()) return entries_[method];
  return Error(ErrorKind::mismatch, fmt::format("method number {} not found", method));
}

const MethodSignature& keep_signature(const MethodSignature& signature) {
  KeptSignatures& all = KeptSignatures::get();
  std::uint64_t key = signature.key();
  std::lock_guard lock(all.mutex);
  for (auto [at, end] = all.by_key.equal_range(key); at != end; ++at)
    if (at->second == signature) return at->second;
  return all.by_key.emplace(key, signature)->second;
}

std::map<std::uint64_t, std::string> method_names_by_key() {
  static std::once_flag has_own_names;
  std::call_once(has_own_names, [] {
    for (const InterfaceEntry* entry : entries())
      for (const MethodSignature& method : entry->get().methods)
        if (method.can_evolve()) add_method_name(method.key(), method.name);
  });
  KeptSignatures& all = KeptSignatures::get();
  std::lock_guard lock(all.mutex);
  std::map<std::uint64_t, std::string> names = all.names;
  for (const auto& [key, signature] : all.by_key)
    if (!signature.name.empty()) names.emplace(key, signature.name);
  return names;
}

void add_method_name(std::uint64_t key, std::string name) {
  KeptSignatures& all = KeptSignatures::get();
  std::lock_guard lock(all.mutex);
  all.names.emplace(key, std::move(name));
}

const MethodSignature* find_kept_signature(std::uint64_t key) {
  KeptSignatures& all = KeptSignatures::get();
  std::lock_guard lock(all.mutex);
  auto found = all.by_key.find(key);
  return found != all.by_key.end() ? &found->second : nullptr;
}

InterfaceEntry::InterfaceEntry(const char* name, ClassInterface (*make)()) : name_(name), make_(make) {
  entries().push_back(this);
}

const ClassInterface& InterfaceEntry::get() const {
  static std::mutex mutex;
  static auto* made = new std::map<const InterfaceEntry*, ClassInterface>;  // threads may outlive main
  std::lock_guard lock(mutex);
  auto [at, fresh] = made->try_emplace(this);
  if (fresh) at->second = make_();
  return at->second;
}

Interfaces callback_interfaces() {
  Interfaces found;
  for (const InterfaceEntry* entry : entries()) {
    const ClassInterface& one = entry->get();
    if (one.callbacks_only) found.push_back(one);
  }
  return found;
}

const ClassInterface* find_interface(const std::string& class_name) {
  auto at = std::find_if(entries().begin(), entries().end(),
                         [&](const InterfaceEntry* entry) { return entry->name_ == class_name; });
  return at == entries().end() ? nullptr : &(*at)->get();
}

}  // namespace troupe
