#include "runtime/call/interface.h"

#include <fmt/core.h>

#include <algorithm>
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

}  // namespace

std::uint64_t MethodSignature::key() const {
  std::string all = name + '\0' + takes + '\0' + gives;
  return XXH3_64bits(all.data(), all.size()) | 1;  // 0 is none
}

std::string encode_interfaces(const Interfaces& all) {
  Writer to;
  encode(to, all);
  return {reinterpret_cast<const char*>(to.bytes().data()), to.size()};
}

Result<Interfaces> decode_interfaces(std::span<const std::byte> from) {
  Interfaces all;
  try {
    Reader reader(from);
    decode(reader, all);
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
    auto same = std::find(to.methods.begin(), to.methods.end(), wanted);
    if (same != to.methods.end()) {
      entry.to = static_cast<std::uint16_t>(same - to.methods.begin());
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

const ClassInterface* find_interface(const std::string& class_name) {
  auto at = std::find_if(entries().begin(), entries().end(),
                         [&](const InterfaceEntry* entry) { return entry->name_ == class_name; });
  return at == entries().end() ? nullptr : &(*at)->get();
}

}  // namespace troupe
