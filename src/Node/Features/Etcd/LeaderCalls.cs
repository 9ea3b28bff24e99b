using System.Buffers.Binary;
using System.Net.Sockets;
using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Http;
using RaftCluster.Node.Platform.Rpc;

namespace RaftCluster.Node.Features.Etcd;

/// <summary>Describes an etcd method that a follower can forward to the leader.</summary>
/// <param name="Name">Its service and its name, such as <c>KV/Put</c>.</param>
/// <param name="IsRepeatable">Whether it may be retried when its outcome is unknown.</param>
internal sealed record LeaderMethod(string Name, MessageParser ResponseParser, bool IsRepeatable = false);

/// <summary>
/// Forwards an etcd call unchanged to the leader, when <c>Api</c> decides so, and returns the leader's response.
/// That travels in <see cref="EtcdStatus.Response"/> of an OK status, so that a handler ends a forwarded call as it
/// ends a rejected one: by returning the status.
/// </summary>
internal static class LeaderCalls
{
    /// <summary>
    /// A marker that a handler returns when the leader must handle the call. It is never sent to a client.
    /// </summary>
    public static readonly EtcdStatus ForwardToLeader = new(StatusCode.Unavailable, "");

    /// <summary>Handles a call on the leader: locally if this node leads, otherwise by forwarding it.</summary>
    /// <param name="call">The call, whose method and message for forwarding are set.</param>
    /// <param name="handleLocally">
    /// Handles it locally. It returns <see cref="ForwardToLeader"/> if this node no longer leads.
    /// </param>
    public static async ValueTask<Reply> RunOnLeaderAsync(
        EtcdCall call,
        Func<ValueTask<Reply>> handleLocally,
        bool isRenewal = false
    )
    {
        // LeaderPath runs the local function below if this node leads, and otherwise forwards the call. MayChange is
        // true for a method that is not IsRepeatable, which must not be forwarded again after an unknown outcome.
        Reply? localReply = null;
        await LeaderPath.RunAsync(call, TryHandleLocallyAsync, isIdempotent: !call.MayChange, isRenewal: isRenewal);

        // Without a local reply, call.Result says how the forwarding ended. EtcdRejections converts each such result to
        // a reply: both a rejection by this node, and the leader's response, even a successful one.
        return localReply ?? EtcdRejections.Of(call, call.Result);

        // A Result can't carry etcd's reply, so that is left in localReply. The return value only steers LeaderPath:
        // - Declined means that this node no longer leads, so the call must be forwarded.
        // - AlreadyResponded means that the call is done, and that code outside LeaderPath sends the response.
        async ValueTask<Result?> TryHandleLocallyAsync(RequestContext request, CancellationToken cancellation)
        {
            var reply = await handleLocally();
            localReply = ReferenceEquals(reply.Status, ForwardToLeader) ? default(Reply?) : reply;
            return localReply is null ? new Result.Declined() : new Result.AlreadyResponded();
        }
    }

    /// <summary>Forwards a unary call, as its client would send it.</summary>
    /// <returns>How the forwarding ended; and the leader's status with its response, if one arrived.</returns>
    public static async ValueTask<(Forwarded End, EtcdStatus? Status)> SendAsync(
        EtcdCall call,
        Member leader,
        Deadline deadline
    )
    {
        var method = call.Method!;
        var forwarder = call.Http.Api.Forwarder;
        using var request = forwarder.PostTo(leader, $"/etcdserverpb.{method.Name}", call.Credentials);
        using var body = new ForwardedBody(GrpcFrames.Frame(call.Request.ToByteArray()));
        request.Content = body;
        Forwarder.AddAttemptHeader(request, call);
        body.Headers.TryAddWithoutValidation("Content-Type", GrpcStream.ContentType);
        request.Headers.TryAddWithoutValidation("TE", "trailers");
        request.Headers.TryAddWithoutValidation(
            GrpcStream.Timeout,
            GrpcStream.FormatTimeout(deadline.RemainingForLeader)
        );
        try
        {
            using var response = await forwarder.SendAsync(request, deadline.Token);
            if (response.Headers.Contains(HeaderNames.ForwardRejected))
            {
                return (Forwarded.NothingDone, null);
            }

            var status = await ReadAsync(call, response, deadline.Token);
            // NothingDone makes the caller retry. That is right if the node no longer leads, or if it is unavailable
            // and a repeat is harmless. NotCapable has the code Unavailable too, but a retry would not help.
            var isUnavailable = status.Code == StatusCode.Unavailable && status != EtcdStatus.NotCapable;
            var shouldRetry = status == EtcdStatus.NotLeader || (isUnavailable && method.IsRepeatable);
            return shouldRetry ? (Forwarded.NothingDone, null) : (Forwarded.Answered, status);
        }
        catch (Exception failed)
            when (failed is HttpRequestException or SocketException or IOException or OperationCanceledException)
        {
            return (body.HasStarted ? Forwarded.Unknown : Forwarded.NothingDone, null);
        }
    }

    /// <summary>
    /// Reserves memory for the leader's response before it is read. If other responses hold the memory, it waits once
    /// and tries again.
    /// </summary>
    private static async ValueTask<bool> TryChargeAsync(EtcdCall call, long length, CancellationToken limit)
    {
        var rejection = call.Budget.Charge(length);
        if (rejection is null)
        {
            return true;
        }

        return call.Budget.LacksMemory
            && await call.Budget.TryWaitAsync(call.Deadline.Remaining, call.Node.Time, limit)
            && call.Budget.Charge(length) is null;
    }

    /// <summary>
    /// Reads a gRPC response: at most one message, and then the status. A successful status carries the message.
    /// </summary>
    private static async ValueTask<EtcdStatus> ReadAsync(
        EtcdCall call,
        HttpResponseMessage response,
        CancellationToken limit
    )
    {
        await using var stream = await response.Content.ReadAsStreamAsync(limit);
        var prefix = new byte[GrpcFrames.PrefixLength];
        byte[] message = [];
        if (
            response.Content.Headers.ContentType?.MediaType == GrpcStream.ContentType
            && await stream.ReadAtLeastAsync(prefix, prefix.Length, throwOnEndOfStream: false, limit) == prefix.Length
        )
        {
            // The prefix is a compression flag (one byte) and the message's length.
            var length = BinaryPrimitives.ReadUInt32BigEndian(prefix.AsSpan(1));
            if (length > ResponseMeter.Small && !await TryChargeAsync(call, length, limit))
            {
                // The budget has no memory for this long response. The leader has already run the call, so this must be
                // reported as an unknown outcome, not as a rejection.
                return EtcdStatus.ResponseLost;
            }

            message = new byte[length];
            await stream.ReadExactlyAsync(message, limit);
        }

        // The status is in the trailers, which arrive only after the body has been read to its end.
        await stream.CopyToAsync(Stream.Null, limit);
        var status = GrpcStream.ReadStatus(response);
        return status == EtcdStatus.Ok
            ? status with
            {
                Response = call.Method!.ResponseParser.ParseFrom(message),
            }
            : status;
    }
}
