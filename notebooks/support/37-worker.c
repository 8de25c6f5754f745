#include <nats/nats.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

static void greet(natsConnection *nc, natsSubscription *sub, natsMsg *msg, void *closure) {
    int size = natsMsg_GetDataLength(msg);
    char *text = malloc(7 + size);
    natsMsg *reply = NULL;
    if (text != NULL && natsMsg_GetReply(msg) != NULL) {
        memcpy(text, "Hello, ", 7);
        memcpy(text + 7, natsMsg_GetData(msg), size);
        natsStatus s = natsMsg_Create(&reply, natsMsg_GetReply(msg), NULL, text, 7 + size);
        if (s == NATS_OK) s = natsMsgHeader_Set(reply, "Worker", "c");
        if (s == NATS_OK) s = natsConnection_PublishMsg(nc, reply);
        if (s != NATS_OK) nats_PrintLastErrorStack(stderr);
    }
    free(text);
    natsMsg_Destroy(reply);
    natsMsg_Destroy(msg);
}

int main(void) {
    natsOptions *options = NULL;
    natsConnection *nc = NULL;
    natsSubscription *sub = NULL;
    sigset_t stopping;
    int received;
    sigemptyset(&stopping);
    sigaddset(&stopping, SIGTERM);
    sigprocmask(SIG_BLOCK, &stopping, NULL);  // before the library starts its threads

    natsStatus s = natsOptions_Create(&options);
    if (s == NATS_OK) s = natsOptions_SetURL(options, getenv("NATS_URL"));
    if (s == NATS_OK) s = natsOptions_SetUserInfo(options, getenv("NATS_USER"), getenv("NATS_PASSWORD"));
    if (s == NATS_OK) s = natsOptions_SetMaxReconnect(options, -1);
    if (s == NATS_OK) s = natsConnection_Connect(&nc, options);
    if (s == NATS_OK) s = natsConnection_QueueSubscribe(&sub, nc, "greet", "greeters", greet, NULL);
    if (s == NATS_OK) sigwait(&stopping, &received);
    if (s == NATS_OK) s = natsSubscription_Drain(sub);
    if (s == NATS_OK) s = natsSubscription_WaitForDrainCompletion(sub, 30000);
    if (s == NATS_OK) s = natsConnection_Flush(nc);
    if (s != NATS_OK) nats_PrintLastErrorStack(stderr);
    natsSubscription_Destroy(sub);
    natsConnection_Destroy(nc);
    natsOptions_Destroy(options);
    return s == NATS_OK ? 0 : 1;
}
