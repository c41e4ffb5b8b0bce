#include "runtime/call/interface.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <map>
#include <mutex>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "core/base/throws_error.h"
#include "core/codec/archive.h"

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

// Describes a field or enumerator that has moved between two methods of the same structure, if there is one.
std::string moved_member(const MethodSignature& from, const MethodSignature& to, MethodMap::Names names) {
  std::string conflict = member_names::find_conflict(from.takes_names, to.takes_names, names.from, names.to);
  if (!conflict.empty()) return conflict;
  return member_names::find_conflict(from.gives_names, to.gives_names, names.from, names.to);
}

// Overloads can have the same structure, so one whose member names agree as well is preferred.
auto find_counterpart(const MethodSignature& wanted, const std::vector<MethodSignature>& methods) {
  auto identical = std::find(methods.begin(), methods.end(), wanted);
  if (identical != methods.end()) return identical;
  return std::find_if(methods.begin(), methods.end(), [&](const MethodSignature& method) {
    return method.name == wanted.name && method.takes == wanted.takes && method.gives == wanted.gives;
  });
}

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

MethodMap::MethodMap(const ClassInterface& from, const ClassInterface& to, Names names) {
  for (const MethodSignature& wanted : from.methods) {
    Entry entry;
    auto same = find_counterpart(wanted, to.methods);
    if (same != to.methods.end()) {
      entry.to = static_cast<std::uint16_t>(same - to.methods.begin());
      if (std::string moved = moved_member(wanted, *same, names); !moved.empty()) {
        entry.problem =
            fmt::format("the types of the method {} of class {} differ: {}", wanted.name, to.name, moved);
      }
    } else {
      auto other = std::find_if(to.methods.begin(), to.methods.end(),
                                [&](const auto& method) { return method.name == wanted.name; });
      std::string what = "the method " + wanted.name + " of class " + to.name;
      if (other == to.methods.end()) {
        entry.problem = fmt::format("{} does not exist in {}, which has {}", what, names.to, names_of(to));
      } else if (other->takes != wanted.takes) {
        entry.problem = what + " takes (" + wanted.takes + ") in " + names.from + " and (" + other->takes +
                        ") in " + names.to;
      } else {
        entry.problem = fmt::format("{} returns {} in {} and {} in {}", what, wanted.gives, names.from,
                                    other->gives, names.to);
      }
    }
    entries_.push_back(std::move(entry));
  }
}

Result<std::uint16_t> MethodMap::operator()(std::uint16_t method) const {
  if (method >= entries_.size())
    return Error(ErrorKind::mismatch, fmt::format("method number {} not found", method));
  const Entry& entry = entries_[method];
  if (!entry.problem.empty()) return Error(ErrorKind::mismatch, entry.problem);
  return entry.to;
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
