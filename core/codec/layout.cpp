#include "core/codec/layout.h"

#include <fmt/core.h>

#include <algorithm>
#include <exception>
#include <memory>
#include <optional>
#include <unordered_map>

#include "core/codec/archive.h"
#include "core/codec/layout_format.h"
#include "core/codec/layout_hooks.h"
#include "core/codec/layout_matcher.h"
#include "core/codec/saved_values.h"
#include "core/codec/schema_format.h"

namespace troupe {
namespace codec_internal {
namespace {

class SnapshotRecorder final : public LayoutRecorder {
 public:
  explicit SnapshotRecorder(Writer& to) : to_(to), outer_(to.recorder()), start_(to.size()) {
    end_ = start_;
    to.set_recorder(this);
  }
  SnapshotRecorder(const SnapshotRecorder&) = delete;
  ~SnapshotRecorder() { to_.set_recorder(outer_); }

  void restart() {
    to_.clear();
    start_ = 0;
    forget_tokens();
    shared_objects_ = nullptr;
  }

  const std::string& finish() {
    if (auto objects = std::exchange(shared_objects_, nullptr)) check_owners(*objects);
    // A save() that has caught an exception of encode() leaves a part of a value, so nothing is certain.
    if (end_ == kInsideValue) forget_tokens();
    if (to_.size() != end_) begin_after_gap(to_.size());
    for (Shape shape : met_structs_)
      if (!table_.has_struct(shape)) table_.add(shape);
    std::string_view tokens(buffer_.get(), used());
    std::tuple sizes(to_.size() - start_, table_.types().size(), roots_.size());
    if (layout_.empty() || sizes != layout_sizes_ || tokens != layout_tokens_) {
      constexpr std::size_t kMaxComparedTokens = 256;
      layout_ = format_layout(to_.size() - start_, table_.types(), roots_, tokens);
      layout_sizes_ = sizes;
      layout_tokens_ = tokens.substr(0, kMaxComparedTokens);
    }
    return layout_;
  }

 private:
  bool begin_after_gap(std::size_t size) override {
    if (end_ == kInsideValue) return false;
    if (size < end_) {  // The writer was cleared.
      start_ = 0;
      forget_tokens();
    }
    append(kRawToken);
    append(size - end_);
    return true;
  }

  void add_token(Shape shape) override {
    auto [known, is_new] = numbers_.emplace(shape, roots_.size() + 1);
    if (is_new) roots_.push_back(table_.add(shape));
    append(known->second);
    if (known->second < kOneByteTokens) tokens_.slot(shape) = {shape, static_cast<char>(known->second)};
  }

  void add_struct(Shape shape) override {
    if (std::ranges::find(met_structs_, shape) == met_structs_.end()) met_structs_.push_back(shape);
    structs_.slot(shape).shape = shape;
  }

  void forget_tokens() {
    next_ = buffer_.get();
    end_ = start_;
  }

  std::size_t used() const { return static_cast<std::size_t>(next_ - buffer_.get()); }

  void append(std::uint64_t number) {
    if (number < kOneByteTokens && next_ != limit_) {
      *next_++ = static_cast<char>(number);
      return;
    }
    std::string bytes;
    append_varint(bytes, number);
    if (static_cast<std::size_t>(limit_ - next_) < bytes.size()) {
      std::size_t capacity = 4 * used() + 256;
      auto larger = std::make_unique_for_overwrite<char[]>(capacity);
      next_ = std::copy(buffer_.get(), next_, larger.get());
      limit_ = larger.get() + capacity;
      buffer_ = std::move(larger);
    }
    next_ = std::copy(bytes.begin(), bytes.end(), next_);
  }

  Writer& to_;
  LayoutRecorder* outer_;
  std::size_t start_;
  std::unique_ptr<char[]> buffer_;  // The tokens.
  TypeTable table_;
  std::vector<TypeIndex> roots_;
  std::unordered_map<Shape, std::uint64_t> numbers_;
  std::vector<Shape> met_structs_;
  // The last result, and what it was made from.
  std::string layout_, layout_tokens_;
  std::tuple<std::size_t, std::size_t, std::size_t> layout_sizes_;
};

class SnapshotChecker final : public LayoutChecker {
 public:
  SnapshotChecker(Reader& from, std::string_view layout, bool may_drop)
      : from_(from),
        outer_(from.checker()),
        start_(from.position()),
        available_(from.remaining()),
        layout_(parse_layout(layout, available_)),
        matcher_(layout_, may_drop) {
    rewind();
    position_ = start_;
    from.set_checker(this);
  }
  SnapshotChecker(const SnapshotChecker&) = delete;
  ~SnapshotChecker() { from_.set_checker(outer_); }

  std::string finish() {
    if (refusal_) std::rethrow_exception(refusal_);
    if (position_ != nullptr && available_ - from_.remaining() < layout_.size) catch_up(from_.position());
    return matcher_.dropped_field();
  }

  void skip_dropped_fields(Shape shape, std::size_t before_field, InArchive& archive) override {
    remember_refusal([&] {
      for (TypeIndex type : matcher_.dropped_before(shape, before_field)) skip_value(layout_, type, archive);
    });
  }

 private:
  bool compare(Shape shape, const std::byte* position) override {
    if (position_ == nullptr) return false;
    if (matches_after_raw_bytes(shape, position)) return true;
    std::uint64_t offset = offset_of(position);
    bool is_at_end = false;
    remember_refusal([&] {
      catch_up(position);
      bool is_whole = values_->is_between_tokens();
      std::string_view before = values_->tokens();
      is_at_end = offset >= layout_.size && !values_->peek();
      if (is_at_end) return;
      LayoutMatcher::Match match = matcher_.match(*values_, shape, offset);
      reads_raw_bytes_ = match == LayoutMatcher::Match::into_raw_bytes;
      if (match == LayoutMatcher::Match::by_type && is_whole && values_->is_between_tokens() &&
          before.size() == values_->tokens().size() + 1)
        matches_[static_cast<unsigned char>(before.front())] = shape;
    });
    if (is_at_end) {
      // A load() may catch this error to find out whether the snapshot has one more value.
      LayoutMatcher(layout_).match(*values_, shape, offset);
    }
    lend_tokens();
    return true;
  }

  // The shortcut for a loop that alternates between decode() and reading as many raw bytes as were saved.
  bool matches_after_raw_bytes(Shape shape, const std::byte* position) {
    std::string_view tokens = values_->tokens();
    if (next_ == kNoToken) return false;
    tokens.remove_prefix(static_cast<std::size_t>(next_ - tokens.data()));
    if (tokens.empty() || take_varint(tokens) != kRawToken ||
        take_varint(tokens) != offset_of(position) - offset_of(position_) || tokens.empty() ||
        matches_[static_cast<unsigned char>(tokens.front())] != shape)
      return false;
    next_ = tokens.data() + 1;
    return true;
  }

  void end_raw_value() override {
    reads_raw_bytes_ = false;
    remember_refusal([&] { skip_to(position_); });
    lend_tokens();
  }

  const char* find_new_fields(Shape shape) override {
    const char* flags = nullptr;
    remember_refusal([&] { flags = matcher_.new_fields(shape); });
    new_fields_.slot(shape) = {shape, flags};
    return flags;
  }

  // The snapshot stays refused even if load() catches the exception.
  template <class F>
  void remember_refusal(F check) {
    if (refusal_) std::rethrow_exception(refusal_);
    try {
      check();
    } catch (const DecodeError&) {
      refusal_ = std::current_exception();
      next_ = kNoToken;
      throw;
    }
  }

  // Moves the cursor over what the inline code has matched, and over what load() has read without decode().
  void catch_up(const std::byte* position) {
    std::string_view& tokens = values_->tokens();
    if (next_ != kNoToken) tokens.remove_prefix(static_cast<std::size_t>(next_ - tokens.data()));
    next_ = kNoToken;
    if (offset_of(position) < offset_of(position_))
      rewind();
    else
      values_->set_offset(offset_of(position_));
    skip_to(position);
    position_ = position;
  }

  void skip_to(const std::byte* position) {
    if (values_->skip_to(offset_of(position))) return;
    std::optional<TypeIndex> cut = values_->peek();
    throw DecodeError(fmt::format(
        "load() reads raw bytes up to byte {} of the snapshot, which may be inside {}; decode what was "
        "encoded",
        offset_of(position), cut && *cut != SavedValues::kRaw ? type_text(layout_.types, *cut) : "a value"));
  }

  // The tokens end with a null character, which matches no shape.
  void lend_tokens() { next_ = values_->is_between_tokens() ? values_->tokens().data() : kNoToken; }

  void rewind() { values_ = std::make_unique<SavedValues>(layout_, std::span(start_, layout_.size)); }

  std::uint64_t offset_of(const std::byte* position) const {
    return reinterpret_cast<std::uintptr_t>(position) - reinterpret_cast<std::uintptr_t>(start_);
  }

  Reader& from_;
  LayoutChecker* outer_;
  const std::byte* start_;
  std::size_t available_;
  Layout layout_;
  LayoutMatcher matcher_;
  std::unique_ptr<SavedValues> values_;
  std::exception_ptr refusal_;
};

}  // namespace
}  // namespace codec_internal

std::string save_with_layout(Writer& to, const std::function<void(Writer&)>& save) {
  codec_internal::SnapshotRecorder recorder(to);
  save(to);
  return recorder.finish();
}

struct SnapshotSaver::State {
  Writer bytes;
  codec_internal::SnapshotRecorder recorder{bytes};
};

SnapshotSaver::SnapshotSaver() : state_(std::make_unique<State>()) {}
SnapshotSaver::~SnapshotSaver() = default;

const std::string& SnapshotSaver::save(const std::function<void(Writer&)>& save) {
  state_->recorder.restart();
  save(state_->bytes);
  return state_->recorder.finish();
}

const Writer& SnapshotSaver::bytes() const { return state_->bytes; }

std::string load_with_layout(Reader& from, std::string_view layout, const std::function<void(Reader&)>& load,
                             bool may_drop) {
  if (layout.empty()) {
    load(from);
    return {};
  }
  codec_internal::SnapshotChecker checker(from, layout, may_drop);
  load(from);
  return checker.finish();
}

}  // namespace troupe
