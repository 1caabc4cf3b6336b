/* Preloaded into a broker, this makes every sync take DELAY_MICROS longer. */
#define _GNU_SOURCE
#include <sys/syscall.h>
#include <unistd.h>

static int delayed(long call, int fd) {
  usleep(DELAY_MICROS);
  return (int)syscall(call, fd);
}

int fsync(int fd) { return delayed(SYS_fsync, fd); }
int fdatasync(int fd) { return delayed(SYS_fdatasync, fd); }
int syncfs(int fd) { return delayed(SYS_syncfs, fd); }
