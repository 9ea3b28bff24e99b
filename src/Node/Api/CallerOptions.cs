using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// The options that a caller specifies for a request, in any protocol: consistency, durability, timeout, conditions,
/// fences and idempotency key.
/// </summary>
internal class CallerOptions
{
    public const int MaxIdempotencyKeyLength = 128;

    // Most requests have no token, and need not carry its 64 bytes.
    private StrongBox<SessionToken>? _session;

    public ReadConsistency Consistency { get; set; }

    /// <summary>
    /// The token from the header <c>Raft-Session</c>. It names the newest revision that the client has seen, so that
    /// the client reads its own writes at any node. Without a token, its revision is 0.
    /// </summary>
    public SessionToken Session
    {
        get => _session?.Value ?? default;
        set => _session = value == default ? null : new(value);
    }

    /// <summary>What the client has seen at other sites (clusters that share tables); null for nothing.</summary>
    public OtherSites? OtherSites { get; set; }

    /// <summary>
    /// Whether the token names a revision that this node did not have when the request arrived.
    /// <see cref="SessionCheck"/> must then find out whether the node only lags, or the cluster has lost that revision.
    /// </summary>
    public bool IsSessionUndecided { get; set; }

    /// <summary>For a bounded read: how far the node may be behind the leader.</summary>
    public TimeSpan MaxStaleness { get; set; }

    /// <summary>Whether a node that can't catch up in time may forward the read to the leader.</summary>
    public bool FallsBackToLeader { get; set; } = true;

    public Durability Durability { get; set; }

    /// <summary>Whether another node forwarded this request. If so, this node rejects it unless it leads.</summary>
    public bool IsForwarded { get; set; }

    public EntityTags? IfMatch { get; set; }

    public EntityTags? IfNoneMatch { get; set; }

    /// <summary>
    /// The key under which a write's outcome is stored, so that a retry is not applied again; null for none.
    /// </summary>
    public string? IdempotencyKey { get; set; }

    /// <summary>Whether a write may be retried although its outcome is unknown.</summary>
    public bool IsRetryable => IdempotencyKey is not null;

    /// <summary>The locks that a writer says it holds, each with its fence: the number of its grant.</summary>
    public ImmutableArray<Fence> Fences { get; set; } = [];

    /// <summary>Whether a follower must respond with the leader's name instead of forwarding.</summary>
    public bool NeverForward { get; set; }

    /// <summary>The options for the replicas of a table without a leader; null if none are specified.</summary>
    public ReplicaOptions? Replicas { get; set; }

    /// <summary>
    /// Which site should serve a row that has a home (the one site that may write it); null if not specified.
    /// </summary>
    public SiteChoice? Site { get; set; }

    /// <summary>
    /// The site that forwarded the request to the home of its rows; null if it comes directly from a client.
    /// </summary>
    public SendingSite? From { get; set; }

    /// <summary>Whether the caller specifies the consistency. Otherwise the table's default may apply.</summary>
    public virtual bool SpecifiesConsistency => false;

    /// <summary>Whether the caller specifies the durability. Otherwise the table's default may apply.</summary>
    public virtual bool SpecifiesDurability => false;

    /// <summary>The name of the conditional header that is specified; null for none.</summary>
    public string? Condition
    {
        get
        {
            if (IfMatch is not null)
            {
                return HeaderNames.IfMatch;
            }

            if (IfNoneMatch is not null)
            {
                return HeaderNames.IfNoneMatch;
            }

            return null;
        }
    }

    public TimeSpan Wait { get; set; }

    /// <summary>
    /// How fresh the local rows must be before a read runs. With <see cref="IsSessionUndecided"/>, a session read
    /// catches up with the leader instead of waiting for the token's revision, which may never come.
    /// </summary>
    public ReadFreshness ReadFreshness =>
        new(
            IsSessionUndecided && Consistency == ReadConsistency.Session ? ReadConsistency.Linearizable : Consistency,
            Session.Revision,
            MaxStaleness
        );

    /// <summary>What must be true of the row, as <see cref="IfMatch"/> and <see cref="IfNoneMatch"/> demand.</summary>
    public Precondition When =>
        (IfMatch, IfNoneMatch) switch
        {
            ({ } match, { } none) => match.IfMatchExcept(none),
            ({ } match, null) => match.IfMatch(),
            (null, { } none) => none.IfNoneMatch(),
            _ => Precondition.None,
        };

    /// <summary>Makes the read linearizable, whatever the caller specified.</summary>
    public void ReadNewest() => Consistency = ReadConsistency.Linearizable;

    /// <summary>Validates an idempotency key. Returns an error message, or null if it is valid.</summary>
    public static string? CheckIdempotencyKey(string key) =>
        key.Length is >= 1 and <= MaxIdempotencyKeyLength && !key.AsSpan().ContainsAnyExceptInRange(' ', '~')
            ? null
            : $"must have 1 to {MaxIdempotencyKeyLength} printable ASCII characters";
}
