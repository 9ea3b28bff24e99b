using Google.Protobuf;

namespace RaftCluster.Node.Features.Etcd.Wire;

/// <summary>The result of a unary call: a response message, or the status that explains why there is none.</summary>
/// <param name="Message">The message; null for a rejection.</param>
internal readonly record struct Reply(IMessage? Message, EtcdStatus Status)
{
    public static Reply Of(IMessage message) => new(message, EtcdStatus.Ok);

    /// <summary>
    /// Lets a handler return a status as its reply. That is usually a rejection. But if the call was forwarded to the
    /// leader and succeeded there, the status is OK, and carries the leader's response.
    /// </summary>
    public static implicit operator Reply(EtcdStatus status) =>
        status.Response is { } leaderResponse ? Of(leaderResponse) : new(null, status);
}
