// Usage: gpu_fault DEVICE XID
// Injects a fault into the emulator. An Xid of 0 stands for an uncorrectable ECC error, and -1 for a lost
// GPU.
#include <string>

#include "tools/gpu_emulator/control.h"

int main(int argc, char** argv) {
  gpu_emulator::Control* control = gpu_emulator::find_control();
  if (control == nullptr || argc != 3) return 2;
  int device = std::stoi(argv[1]);
  int xid = std::stoi(argv[2]);
  if (xid > 0) control->raise_xid(device, xid);
  if (xid == 0) control->add_ecc_error(device);
  if (xid < 0) control->lose_gpu(device);
  return 0;
}
