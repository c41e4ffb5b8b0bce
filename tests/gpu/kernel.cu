// A kernel on a tensor's memory. It is a separate library, because nothing else is compiled by nvcc.
__global__ void scale(float* values, float factor, long count) {
  long i = blockIdx.x * static_cast<long>(blockDim.x) + threadIdx.x;
  if (i < count) values[i] *= factor;
}

// Waits for the kernel, and returns the CUDA error.
extern "C" int troupe_scale(float* values, float factor, long count) {
  scale<<<static_cast<unsigned>((count + 255) / 256), 256>>>(values, factor, count);
  cudaError_t error = cudaGetLastError();
  return static_cast<int>(error != cudaSuccess ? error : cudaDeviceSynchronize());
}
