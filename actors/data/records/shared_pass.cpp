#include "actors/data/records/shared_pass.h"

#include <algorithm>

namespace troupe::data {

void SharedPass::set(std::shared_ptr<const Pass> pass, bool is_validation) {
  std::lock_guard lock(mutex_);
  pass_ = std::move(pass);
  is_used_[0] = !is_validation;
  is_used_[1] = is_validation;
}

// A second run of the training side begins a new pass, which the validation side then follows.
std::shared_ptr<const Pass> SharedPass::find(const std::string& key, bool is_validation) const {
  std::lock_guard lock(mutex_);
  bool is_tied = is_validation ? is_used_[0] : is_used_[1] && !is_used_[0];
  return is_tied && pass_->key == key && std::ranges::all_of(pass_->history.opened_files, is_unchanged)
             ? pass_
             : nullptr;
}

void SharedPass::note_use(bool is_validation) {
  std::lock_guard lock(mutex_);
  is_used_[is_validation ? 1 : 0] = true;
}

}  // namespace troupe::data
