using RaftCluster.Node.Api;
using RaftCluster.Node.Etcd.Access;
using RaftCluster.Node.Etcd.Wire;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Etcd;

/// <summary>One request of an etcd client, whatever it came by.</summary>
internal sealed record EtcdCall
{
    /// <summary>Who asks; null when nobody needs a token.</summary>
    public Caller? Caller { get; init; }

    /// <summary>Tells who asks; null when nobody needs a token.</summary>
    public Authenticator? Authenticator { get; init; }

    /// <summary>By what the client says who it is, for a leader that is asked, and for later.</summary>
    public Credentials Shown { get; init; }

    /// <summary>Writes to the audit log what it is for.</summary>
    public required EtcdAudit Audit { get; init; }

    /// <summary>Whether another node asks on its client's behalf: then it is not sent on again.</summary>
    public bool IsForwarded { get; init; }

    /// <summary>Whether a stream is to end when this node has no leader.</summary>
    public bool NeedsLeader { get; init; }

    /// <summary>How long it may take.</summary>
    public required Deadline Deadline { get; init; }

    /// <summary>Cancelled when the client is gone.</summary>
    public CancellationToken Aborted { get; init; }

    /// <summary>The call with what its caller may do by now; null when its token was revoked.</summary>
    public EtcdCall? Renew() =>
        Caller is null || Authenticator is null ? this
        : Authenticator.Find(Shown) is not { } caller ? null
        : caller == Caller ? this
        : this with { Caller = caller };

    /// <summary>Why the caller may not do this to rows; null when it may.</summary>
    public EtcdStatus? Refuse(Right right, KeyRange keys) =>
        Caller is null || (Caller.Require(right) is null && Caller.Require(TableNames.KeyValue, keys) is null) ? null : EtcdStatus.PermissionDenied;

    /// <summary>Why the caller may not do this; null when it may.</summary>
    public EtcdStatus? Refuse(Right right) => Caller?.Require(right) is null && (right <= Right.Monitor || Caller?.IsLimited != true) ? null : EtcdStatus.PermissionDenied;
}
