using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd.Access;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Platform.Rpc;

namespace RaftCluster.Node.Features.Etcd.Wire;

/// <summary>One method of etcd's services: its handler, the right that it requires, and its audit action.</summary>
internal abstract class EtcdMethod : RpcMethod
{
    public static readonly EtcdMethod Unknown = new StreamMethod(static (_, _) => new(EtcdStatus.NotCapable))
    {
        Name = "other",
        Number = 0,
    };

    /// <summary>Its action name in the audit log; null if it is not audited.</summary>
    public string? Action { get; set; }

    public Right RequiredRight { get; set; } = Permissions.Administer;

    /// <summary>
    /// The part of the API that it belongs to. A token can be denied such parts, by its setting <c>without</c>.
    /// </summary>
    public Capability Capability { get; set; }

    /// <summary>Which of its caller's limits can reject a call.</summary>
    public RequestKind Kind { get; set; }

    /// <summary>Whether a client needs no token for it.</summary>
    public bool IsPublic => RequiredRight == Permissions.Public;

    /// <summary>Whether a call may wait indefinitely for another client.</summary>
    public bool Waits { get; init; }

    /// <summary>
    /// Whether its calls may stay open for long. Such a method needs a case in the load test <c>chaos flood</c>.
    /// </summary>
    public bool StaysOpen => IsStream || Waits;

    /// <summary>
    /// Replaces a status after which the client could apply a write twice. etcd's Go client sends any call again that
    /// ends with <c>DeadlineExceeded</c> or <c>Canceled</c>, although it may have been applied. So a call that may have
    /// written ends with <see cref="EtcdStatus.TimedOut"/> instead, as in etcd. That client does not repeat it then.
    /// </summary>
    public EtcdStatus AtMostOnce(EtcdStatus status) =>
        (status.Code is StatusCode.DeadlineExceeded or StatusCode.Canceled) && !IsStream && Kind != RequestKind.Read
            ? EtcdStatus.TimedOut
            : status;

    /// <summary>Whether a call asks for this node's own state or rows, which even a withdrawn node tells.</summary>
    public bool IsAboutThisNode(IMessage? request) =>
        request is RangeRequest { Serializable: true } or MemberListRequest { Linearizable: false } or StatusRequest
        || Name is "Health/Check" or "Health/Watch";

    /// <summary>Reads the request without waiting. A stream has none, because its handler reads for itself.</summary>
    /// <returns>
    /// The request or the error, or neither for a stream. Null if the request has not arrived completely.
    /// </returns>
    public virtual (IMessage? Request, EtcdStatus? Fault)? TryReceive(IEtcdStream stream) => (null, null);

    /// <summary>Waits for the request that <see cref="TryReceive"/> did not find.</summary>
    public virtual ValueTask<(IMessage? Request, EtcdStatus? Fault)> ReceiveAsync(
        IEtcdStream stream,
        CancellationToken stop
    ) => default;

    /// <summary>Handles a call.</summary>
    /// <param name="request">Its request; null for a stream.</param>
    /// <returns>Its status, with the message that is still to be written, if any.</returns>
    public abstract ValueTask<Reply> RespondAsync(EtcdCall call, IEtcdStream stream, IMessage? request);
}

/// <summary>A method with one request and one response.</summary>
internal sealed class UnaryMethod<T>(MessageParser<T> parser, Func<EtcdCall, T, ValueTask<Reply>> handler) : EtcdMethod
    where T : class, IMessage<T>
{
    public override (IMessage? Request, EtcdStatus? Fault)? TryReceive(IEtcdStream stream) =>
        stream.TryReadSingle(parser) is { } read ? (read.Message, read.Fault) : null;

    public override async ValueTask<(IMessage? Request, EtcdStatus? Fault)> ReceiveAsync(
        IEtcdStream stream,
        CancellationToken stop
    )
    {
        var (request, fault) = await stream.ReadSingleAsync(parser, stop);
        return (request, request is null ? fault ?? EtcdStatus.NoMessage : null);
    }

    public override ValueTask<Reply> RespondAsync(EtcdCall call, IEtcdStream stream, IMessage? request) =>
        RespondAsync(call, (T)request!);

    private ValueTask<Reply> RespondAsync(EtcdCall call, T request)
    {
        // Count a write's bytes against its caller's rate limit. Renewals and releases (Exempt) are never rejected by
        // that limit, but their bytes count too.
        if (Kind is RequestKind.Write or RequestKind.Exempt)
        {
            call.Account?.Charge(Limit.WriteBytes, request.CalculateSize());
        }

        return Action is null ? handler(call, request) : AuditAsync(call, request);
    }

    private ValueTask<Reply> AuditAsync(EtcdCall call, T request) =>
        new EtcdAudit(call.Http).RunAsync(call, this, request, () => handler(call, request));
}

/// <summary>A method whose client or server may send any number of messages.</summary>
internal sealed class StreamMethod(Func<EtcdCall, IEtcdStream, ValueTask<EtcdStatus>> handler) : EtcdMethod
{
    public override bool IsStream => true;

    public override async ValueTask<Reply> RespondAsync(EtcdCall call, IEtcdStream stream, IMessage? request) =>
        // Snapshot is the only stream that is audited, and its request has no fields.
        Action is null
            ? await handler(call, stream)
            : await new EtcdAudit(call.Http).RunAsync(
                call,
                this,
                new SnapshotRequest(),
                async () => await handler(call, stream)
            );
}
