// Differentiable collective operations on the groups of a DeviceMesh. They divide tensors along dimension 0,
// as split_evenly() does. The backward pass of each operation is its adjoint, so any composition of them
// gives the gradient of the sum of the ranks' losses.
//
// All ranks of a group must call the same operations in the same order. Thread and errors: see DeviceMesh.
#pragma once

#include <numeric>
#include <vector>

#include "troupe/torch_engine/graph.h"
#include "troupe/torch_parallel/mesh.h"

namespace troupe::train {
namespace detail {

// Gives a result that was computed without autograd the backward pass `backward`.
template <class Backward>
at::Tensor with_backward(const at::Tensor& result, const TensorList& inputs, Backward backward) {
  if (!at::GradMode::is_enabled() || std::ranges::none_of(inputs, needs_gradient)) return result;
  auto callback = [backward, shape = result.sizes().vec(), options = result.options()](TensorList gradients) {
    // The other ranks need this rank's part, even if it is zero.
    return backward(gradients[0].defined() ? gradients[0] : at::zeros(shape, options));
  };
  return attach_backward({result.detach().requires_grad_()}, inputs, callback).front();
}

// A plain copy to a GPU would make the host wait for all earlier kernels.
inline at::Tensor upload(const at::Tensor& tensor, at::Device device) {
  return (device.is_cuda() ? tensor.pin_memory() : tensor).to(device, tensor.scalar_type(), true);
}

inline at::Tensor empty_rows(const at::Tensor& like, std::int64_t rows) {
  std::vector<std::int64_t> shape = like.sizes().vec();
  shape.at(0) = rows;
  return at::empty(shape, like.options());
}

inline std::int64_t part_size(const std::vector<std::int64_t>& bounds, std::int64_t part) {
  return bounds[static_cast<std::size_t>(part + 1)] - bounds[static_cast<std::size_t>(part)];
}

}  // namespace detail

struct Range {
  std::int64_t begin = 0, end = 0;
  std::int64_t size() const { return end - begin; }
};

// Returns this rank's part of `size` items.
inline Range local_range(const MeshGroup& group, std::int64_t size) {
  std::vector<std::int64_t> bounds = split_evenly(size, group.size());
  auto rank = static_cast<std::size_t>(group.rank());
  return {bounds[rank], bounds[rank + 1]};
}

// Returns the sum over the ranks.
inline at::Tensor all_reduce(const MeshGroup& group, const at::Tensor& x) {
  if (group.size() == 1) return x;
  at::Tensor sum = x.detach().clone(at::MemoryFormat::Contiguous);
  group.channel().all_reduce(sum);
  group.channel().wait();
  return detail::with_backward(sum, {x}, [group](const at::Tensor& gradient) {
    return detail::TensorList{all_reduce(group, gradient)};
  });
}

inline at::Tensor reduce_scatter(const MeshGroup& group, const at::Tensor& x);

// Concatenates the ranks' parts of `rows` rows.
inline at::Tensor all_gather(const MeshGroup& group, const at::Tensor& part, std::int64_t rows) {
  if (std::int64_t expected = local_range(group, rows).size(); part.size(0) != expected)
    detail::reject(c10::str("all_gather() of ", rows, " rows requires ", expected, " rows from rank ",
                            group.rank(), ", got ", part.size(0)));
  if (group.size() == 1) return part;
  at::Tensor whole = detail::empty_rows(part, rows);
  group.channel().all_gather(part.detach().contiguous(), whole);
  group.channel().wait();
  return detail::with_backward(whole, {part}, [group](const at::Tensor& gradient) {
    return detail::TensorList{reduce_scatter(group, gradient)};
  });
}

// Returns this rank's rows of the sum over the ranks.
inline at::Tensor reduce_scatter(const MeshGroup& group, const at::Tensor& x) {
  if (group.size() == 1) return x;
  at::Tensor part = detail::empty_rows(x, local_range(group, x.size(0)).size());
  group.channel().reduce_scatter(x.detach().contiguous(), part);
  group.channel().wait();
  return detail::with_backward(part, {x}, [group, rows = x.size(0)](const at::Tensor& gradient) {
    return detail::TensorList{all_gather(group, gradient, rows)};
  });
}

// Sends the next `sent_rows[r]` rows to rank r, and returns the `received_rows[r]` rows of each rank r.
inline at::Tensor all_to_all(const MeshGroup& group, const at::Tensor& x,
                             const std::vector<std::int64_t>& sent_rows,
                             const std::vector<std::int64_t>& received_rows) {
  if (std::ssize(sent_rows) != group.size() || std::ssize(received_rows) != group.size() ||
      std::reduce(sent_rows.begin(), sent_rows.end()) != x.size(0))
    detail::reject(c10::str("all_to_all() requires a count for each of the ", group.size(),
                            " ranks, which add up to the ", x.size(0), " rows, got ",
                            at::IntArrayRef(sent_rows)));
  if (group.size() == 1) return x;
  at::Tensor received = detail::empty_rows(x, std::reduce(received_rows.begin(), received_rows.end()));
  std::vector<std::int64_t> counts = sent_rows;
  for (std::int64_t& count : counts) count *= c10::multiply_integers(x.sizes().slice(1));
  group.channel().all_to_all(x.detach().contiguous(), received, counts);
  group.channel().wait();
  return detail::with_backward(received, {x}, [group, sent_rows, received_rows](const at::Tensor& gradient) {
    return detail::TensorList{all_to_all(group, gradient, received_rows, sent_rows)};
  });
}

}  // namespace troupe::train
