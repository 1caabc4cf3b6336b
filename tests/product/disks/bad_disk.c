/* bad_disk CONTROL PROGRAM ARGUMENTS...
 *
 * Runs a program in this process, and lets the file CONTROL delay or fail its syncs and its writes to segments.
 * It uses seccomp notifications (Linux 5.5), because a static program cannot preload a library.
 *
 * CONTROL has one line, "CALL MILLISECONDS PREFIX". CALL is sync or write. Such calls on paths that begin with
 * PREFIX wait for that long, or until the line is removed. With a negative time they fail with EIO. */
#define _GNU_SOURCE
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { STEP_MS = 20 };
static const char *control;
static int listener;

/* The delay that the control file sets for this call now. */
static long delay_ms(const char *call, const char *path) {
  char meant[16], prefix[4096];
  long ms;
  FILE *file = fopen(control, "r");
  if (!file) return 0;
  int fields = fscanf(file, "%15s %ld %4095[^\n]", meant, &ms, prefix);
  fclose(file);
  return fields == 3 && !strcmp(meant, call) && !strncmp(path, prefix, strlen(prefix)) ? ms : 0;
}

static void *respond(void *argument) {
  struct seccomp_notif *request = argument;
  const char *call = request->data.nr == SYS_pwritev ? "write" : "sync";
  char link[64], path[4096] = "";
  snprintf(link, sizeof link, "/proc/%u/fd/%d", request->pid, (int)request->data.args[0]);
  if (readlink(link, path, sizeof path - 1) < 0) path[0] = 0;
  long ms;
  for (long waited = 0; waited < (ms = delay_ms(call, path)); waited += STEP_MS) usleep(STEP_MS * 1000);
  struct seccomp_notif_resp response = {.id = request->id};
  if (ms < 0) response.error = -EIO;
  else response.flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE;
  ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &response);
  free(request);
  return NULL;
}

static void supervise(void) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  for (;;) {
    struct seccomp_notif *request = calloc(1, sizeof *request);
    pthread_t thread;
    if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, request) < 0) free(request);
    else if (pthread_create(&thread, NULL, respond, request) == 0) pthread_detach(thread);
    else respond(request);
  }
}

#define NOTIFY_OF(call) \
  BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call, 0, 1), BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF)

int main(int count, char **arguments) {
  struct sock_filter filter[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
      NOTIFY_OF(SYS_fsync), NOTIFY_OF(SYS_fdatasync), NOTIFY_OF(SYS_syncfs), NOTIFY_OF(SYS_pwritev),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  };
  struct sock_fprog program = {sizeof filter / sizeof *filter, filter};
  if (count < 3) return 2;
  control = arguments[1];
  prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &program);
  pid_t child = listener < 0 ? -1 : fork();
  if (child == 0) supervise();
  if (child > 0) execv(arguments[2], arguments + 2);
  perror("bad_disk");
  return 1;
}
