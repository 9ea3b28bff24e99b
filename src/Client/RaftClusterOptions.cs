using System.Collections.Immutable;
using System.Diagnostics.Metrics;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;

namespace RaftCluster.Client;

/// <summary>How a <see cref="RaftClusterClient"/> finds its cluster and how patient it is.</summary>
public sealed record RaftClusterOptions
{
    /// <summary>The base URLs of one or more nodes. Any node serves any request.</summary>
    public required ImmutableArray<Uri> Endpoints { get; init; }

    /// <summary>What requests show where nodes ask for a token; null for none. It goes out in clear to endpoints that begin with http.</summary>
    public string? Token { get; init; }

    /// <summary>
    /// The file of the token, where it is renewed while the client runs: its first token is read again when it may have
    /// changed. Null for <see cref="Token"/>.
    /// </summary>
    public string? TokenFile { get; init; }

    /// <summary>
    /// Gives the token of the moment, as one that a vault lends for a time; asked before each request, so it keeps what it knows. Null for
    /// <see cref="TokenFile"/> or <see cref="Token"/>.
    /// </summary>
    public Func<CancellationToken, ValueTask<string?>>? TokenProvider { get; init; }

    /// <summary>
    /// The CAs by which nodes are known at endpoints that begin with https: those of the cluster's own, and no others. None: those that
    /// this machine trusts.
    /// </summary>
    public X509Certificate2Collection? Authorities { get; init; }

    /// <summary>The file of those CAs (PEM), read again for each new connection, so that they can be replaced. Null for <see cref="Authorities"/>.</summary>
    public string? AuthoritiesFile { get; init; }

    /// <summary>
    /// The file of a certificate (PEM) that is shown to nodes which know clients by one, read again for each new connection. Null for none.
    /// </summary>
    public string? CertificateFile { get; init; }

    /// <summary>The file of its key; null when <see cref="CertificateFile"/> has it too.</summary>
    public string? KeyFile { get; init; }

    /// <summary>
    /// How long a call may take with all its retries; <see cref="Timeout.InfiniteTimeSpan"/> for no limit. Unless it is
    /// stated, it is 10 seconds, and a request or response goes on beyond that while its bytes flow.
    /// </summary>
    public TimeSpan Patience
    {
        get => StatedPatience ?? TimeSpan.FromSeconds(10);
        init => StatedPatience = value;
    }

    /// <summary>
    /// How long a node may be silent, while another endpoint answers, before calls go elsewhere. The client probes the
    /// node after half of this time. <see cref="Timeout.InfiniteTimeSpan"/> for no probes. Default: 1.2 seconds.
    /// </summary>
    public TimeSpan SilenceTimeout { get; init; } = TimeSpan.FromMilliseconds(1200);

    /// <summary>How long making one connection may take. Default: 2 seconds.</summary>
    public TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>How fresh reads are unless the call says otherwise.</summary>
    public Consistency Consistency { get; init; } = Consistency.Linearizable;

    /// <summary>
    /// Sends writes and linearizable reads to the leader at the address it tells of itself, which saves a hop.
    /// Turn off when nodes are only reachable at <see cref="Endpoints"/>.
    /// </summary>
    public bool FollowLeader { get; init; } = true;

    /// <summary>
    /// Gives every write an idempotency key of its own, so that it can be sent again when its outcome is unknown. Turn off to
    /// spare the cluster the keeping of answers; a call's own <see cref="WriteOptions.Idempotency"/> goes first.
    /// </summary>
    public bool Idempotent { get; init; } = true;

    /// <summary>
    /// Sends puts and deletes of kv rows that are called at the same time in one request: what is called while one is under way goes
    /// together in the next, when the answer is there or 10 ms have passed. For many callers of small writes: they share what a request
    /// costs. Each has its own result, exception and idempotency key as ever. A write with a precondition, a fence, a lease, an
    /// idempotency key of the caller's or another durability than the usual one, or with a value of more than 16 KiB, goes alone.
    /// </summary>
    public bool GatherWrites { get; init; }

    /// <summary>
    /// Throws <see cref="WriteRefusedException"/> where a write of rows would return a refusal: its precondition does
    /// not hold, a patch finds no row, or the conditions of a transaction without <c>Else</c> do not hold.
    /// </summary>
    public bool ThrowOnRefusal { get; init; }

    /// <summary>Takes the events of the category <c>RaftCluster.Client</c>; null for no log.</summary>
    public ILoggerFactory? LoggerFactory { get; init; }

    /// <summary>Makes the meter <c>RaftCluster.Client</c>; null for one that all clients share.</summary>
    public IMeterFactory? MeterFactory { get; init; }

    /// <summary>Speaks HTTP/2 without negotiation (many calls over one connection) rather than HTTP/1.1.</summary>
    public bool Http2 { get; init; }

    /// <summary>The first pause between two attempts; each further one is twice as long, up to <see cref="LongestBackoff"/>.</summary>
    public TimeSpan FirstBackoff { get; init; } = TimeSpan.FromMilliseconds(25);

    /// <summary>The longest pause between two attempts.</summary>
    public TimeSpan LongestBackoff { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The clock.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Spreads retries, so that clients that failed together don't return together.</summary>
    public Random Jitter { get; init; } = Random.Shared;

    /// <summary>Carries the requests; null for one <see cref="SocketsHttpHandler"/> of the client's own.</summary>
    public HttpMessageHandler? Handler { get; init; }

    internal TimeSpan? StatedPatience { get; init; }
}
