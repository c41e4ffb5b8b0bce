// Decides whether a type of this build reads saved values correctly, and which fields its structs have
// gained.
//
// The layout must outlive it. One thread. After it has thrown DecodeError, it must not be used again.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "core/codec/layout_format.h"
#include "core/codec/saved_values.h"

namespace troupe::codec_internal {

class LayoutMatcher {
 public:
  enum class Match {
    by_type,         // It holds for all values of the saved types.
    by_count,        // It depends on the number of elements in a container.
    into_raw_bytes,  // The cursor has stopped at raw bytes, whose meaning is unknown.
  };

  explicit LayoutMatcher(const Layout& saved) : saved_(saved) {}

  // Passes the saved values that decoding the shape will read. Messages refer to the offset.
  Match match(SavedValues& values, Shape shape, std::uint64_t offset);
  // See LayoutChecker::new_fields(). A struct that match() has not met is inside custom serialization, and is
  // compared with the saved struct of the same name. The result lives as long as the matcher.
  const char* new_fields(Shape in_archive);
  std::string text_of(Shape shape);

 private:
  using Flags = std::vector<char>;

  bool take(SavedValues& values, TypeIndex wanted);  // Returns false at raw bytes.
  bool take_parts(SavedValues& values, TypeIndex wanted);
  bool take_leaf(SavedValues& values, TypeIndex saved, TypeIndex wanted);
  bool must_enter(TypeIndex saved, TypeIndex wanted) const;
  bool are_counterparts(TypeIndex saved, TypeIndex wanted) const;

  void match_whole(TypeIndex saved, TypeIndex wanted);
  void match_counterparts(TypeIndex saved, TypeIndex wanted);
  void match_fields(TypeIndex saved, TypeIndex wanted);
  Flags find_new_fields(const LayoutType& saved, const LayoutType& wanted) const;
  void set_new_fields(TypeIndex wanted, const Flags& flags);
  [[noreturn]] void refuse(TypeIndex saved, TypeIndex wanted) const;
  std::string place() const;

  const LayoutType& own(TypeIndex index) const { return own_.types()[index]; }

  const Layout& saved_;
  TypeTable own_;
  std::set<std::pair<TypeIndex, TypeIndex>> matched_;  // Includes those in progress, for recursive types.
  std::map<Shape, Flags> new_fields_;
  std::vector<std::pair<TypeIndex, std::size_t>> open_fields_;  // The enclosing structs and their fields.
  std::uint64_t offset_ = 0;
  bool used_count_ = false;
};

}  // namespace troupe::codec_internal
