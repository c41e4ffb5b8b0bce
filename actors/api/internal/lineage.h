// The description of one call, from which its results can be recomputed. It refers to recomputable arguments
// by their own lineage, so it does not keep their values alive. docs/design/objects.md has the limits.
//
// Owner: the handles of its results, and the lineage of calls that took them. Thread-safe. Recomputation runs
// on lanes, one call at a time for each lineage.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "troupe/detail/object_origin.h"

namespace troupe::detail {

class Lineage : public std::enable_shared_from_this<Lineage> {
 public:
  // It is called once, on any thread. Errors have the kind object_lost.
  using Obtained = std::function<void(Result<Ref<ObjectHandle>>)>;

  static void record(LineageRequest request, const EncodedArguments& arguments, const ResultObjects& results);
  static bool has_lineage(const ObjectHandle& object);
  static Ref<ObjectHandle> current(Ref<ObjectHandle> object);  // See current_object().
  static void recompute(const Ref<ObjectHandle>& lost, Obtained then);

  Lineage(LineageRequest request, const EncodedArguments& arguments, const ResultObjects& results);
  ~Lineage();
  Lineage(const Lineage&) = delete;

 private:
  struct Origin;
  struct KeptValue;
  struct Attempt;
  struct Shared;
  // One attachment of the arguments. If no pointer is set, the object is used only while the program has it.
  struct Input {
    Ref<Attachment> other = {};  // It is no object reference.
    std::shared_ptr<Lineage> source = {};
    std::size_t index = 0;  // Among the results of `source`.
    std::shared_ptr<KeptValue> value = {};
    ObjectId id = {};
  };
  struct Output {
    ObjectId id;
    std::uint64_t size = 0;
    std::uint32_t fingerprint = 0;
    std::weak_ptr<Origin> origin;  // It expires with the last reference.
  };

  static Shared& shared();
  static std::shared_ptr<Origin> origin_of(const ObjectHandle& object);
  Input describe_input(const Ref<ObjectHandle>& object);
  void adopt(std::size_t index, const Ref<ObjectHandle>& object, std::uint64_t first_serial);
  Ref<ObjectHandle> available(std::size_t index) const;
  void obtain(std::size_t index, Obtained then);
  void gather_inputs();
  void call(const std::shared_ptr<Attempt>& attempt);
  void called(const Attempt& attempt, Result<ResultObjects> repeated);
  Result<void> check_results(const ResultObjects& repeated) const;
  bool is_unchanged(std::size_t index, const ObjectHandle& repeated) const;
  void finish(const Result<ObjectList>& results);

  const LineageRequest request_;
  const std::vector<std::byte> arguments_;
  const std::uint64_t checksum_, checksum_in_any_order_;  // Of the first result.
  std::vector<Input> inputs_;
  std::size_t depth_ = 1;
  std::uint64_t size_ = 0;  // The memory of this description.
  std::uint64_t chain_kept_ =
      0;  // The bytes of values that this call and its heaviest chain of sources keep.
  // The mutex of Shared guards the rest.
  std::vector<Output> outputs_;
  std::vector<std::pair<std::size_t, Obtained>> waiting_;
  int recomputations_ = 0;
  bool repairs_loss_ = false;  // The attempt is for a lost result, and not only for a released one.
};

}  // namespace troupe::detail
