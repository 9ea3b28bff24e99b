using System.Collections.Immutable;
using System.Diagnostics.Metrics;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;

namespace RaftCluster.Client;

/// <summary>The endpoints, credentials, timeouts and other options of a <see cref="RaftClusterClient"/>.</summary>
public sealed record RaftClusterOptions
{
    /// <summary>The base URLs of one or more nodes. Any node serves any request.</summary>
    public required ImmutableArray<Uri> Endpoints { get; init; }

    /// <summary>
    /// The bearer token to authenticate with; null for none. It is sent unencrypted to http endpoints.
    /// </summary>
    public string? Token { get; init; }

    /// <summary>
    /// A file that contains the token, for tokens that are rotated while the client runs. Its first token is reread
    /// whenever it may have changed. Null uses <see cref="Token"/>.
    /// </summary>
    public string? TokenFile { get; init; }

    /// <summary>
    /// Supplies the current token, such as a short-lived one from a vault. It is called before each request, so it
    /// should cache. It runs in the caller's execution context, so it may return the token of a server's current user.
    /// Null uses <see cref="TokenFile"/> or <see cref="Token"/>.
    /// </summary>
    public Func<CancellationToken, ValueTask<string?>>? TokenProvider { get; init; }

    /// <summary>
    /// Fetches a new token, such as a JWT from an identity provider. All callers share the cached result. The
    /// client calls this for its first request, after two thirds of a JWT's lifetime, and when a node rejects the
    /// token. The first argument is that rejected token, or null. It takes precedence over other sources of a token.
    /// </summary>
    /// <remarks>While it throws and no token is valid, calls are retried as if no node could be reached.</remarks>
    public Func<string?, CancellationToken, ValueTask<string>>? RenewToken { get; init; }

    /// <summary>
    /// The only CAs to trust for https endpoints. If there are none, the machine's trust store is used.
    /// </summary>
    public X509Certificate2Collection? Authorities { get; init; }

    /// <summary>
    /// The file of those CAs (PEM), read again for each new connection, so that they can be replaced. Null for
    /// <see cref="Authorities"/>.
    /// </summary>
    public string? AuthoritiesFile { get; init; }

    /// <summary>
    /// A PEM file with the client certificate for mutual TLS, reread for each new connection. Null for none.
    /// </summary>
    public string? CertificateFile { get; init; }

    /// <summary>
    /// The file with the certificate's private key; null if <see cref="CertificateFile"/> contains it.
    /// </summary>
    public string? KeyFile { get; init; }

    /// <summary>
    /// The timeout of a call, including retries; <see cref="Timeout.InfiniteTimeSpan"/> for no limit. If it is not set,
    /// it is 10 seconds, and a transfer that is making progress may continue beyond that.
    /// </summary>
    public TimeSpan Patience
    {
        get => SpecifiedTimeout ?? TimeSpan.FromSeconds(10);
        init => SpecifiedTimeout = value;
    }

    /// <summary>
    /// How long a node may be silent, while another endpoint responds, before calls go elsewhere. The client probes the
    /// node after half of this time. With a single endpoint, it sends a read again after this time.
    /// <see cref="Timeout.InfiniteTimeSpan"/> for neither. Default: 1.2 seconds.
    /// </summary>
    public TimeSpan SilenceTimeout { get; init; } = TimeSpan.FromMilliseconds(1200);

    /// <summary>
    /// Whether to send copies of a late write if the only endpoint is a load balancer. Only one cluster can apply
    /// them. The first write may cost an extra request. Default: false.
    /// </summary>
    public bool HedgeWrites { get; init; }

    /// <summary>How long making one connection may take. Default: 2 seconds.</summary>
    public TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>The default consistency of reads.</summary>
    public Consistency Consistency { get; init; } = Consistency.Linearizable;

    /// <summary>
    /// Sends writes and linearizable reads to the leader at its advertised address, which saves a hop. That address
    /// must first show the cluster of <see cref="Endpoints"/>. Turn it off when nodes are only reachable at those.
    /// </summary>
    public bool FollowLeader { get; init; } = true;

    /// <summary>
    /// Which nodes serve gets, lists, counts and feeds. With null, linearizable reads go to the leader, and the others
    /// to the first endpoint that works.
    /// </summary>
    public ReadFrom? ReadFrom { get; init; }

    /// <summary>
    /// Whether every write gets a generated idempotency key, so that it can be retried when its outcome is unknown.
    /// Turn it off to save the cluster from storing responses. A call's <see cref="WriteOptions.Idempotency"/> takes
    /// precedence.
    /// </summary>
    public bool Idempotent { get; init; } = true;

    /// <summary>
    /// Supplies the idempotency keys that the client would generate, so that a program can repeat an earlier run's
    /// writes with the same keys. It gets the request's method and path, and must return another key each time.
    /// </summary>
    public Func<string, string>? IdempotencyKeyOf { get; init; }

    /// <summary>
    /// Is called after each write that was or may have been applied, with the operation's name in traces, such as
    /// <c>kv.put</c>, and its outcome. Calls can be concurrent, and must not throw.
    /// </summary>
    public Action<string, Outcome>? OnWrite { get; init; }

    /// <summary>
    /// Whether to batch concurrent puts and deletes of kv rows, which helps when many callers make small writes. Writes
    /// that arrive while a request is in flight are sent together when its response arrives, or after 10 ms. Each write
    /// keeps its own result, exception and idempotency key. A write is sent alone if it has a precondition, a fence, a
    /// lease, a caller-supplied idempotency key, a non-default durability, or a value above 16 KiB.
    /// </summary>
    public bool GatherWrites { get; init; }

    /// <summary>
    /// Throws <see cref="WriteRefusedException"/> where a write of rows would return a rejection: its precondition does
    /// not hold, a patch finds no row, or the conditions of a transaction without <c>Else</c> do not hold.
    /// </summary>
    public bool ThrowOnRefusal { get; init; }

    /// <summary>Creates the logger for the category <c>RaftCluster.Client</c>; null disables logging.</summary>
    public ILoggerFactory? LoggerFactory { get; init; }

    /// <summary>Makes the meter <c>RaftCluster.Client</c>; null for one that all clients share.</summary>
    public IMeterFactory? MeterFactory { get; init; }

    /// <summary>
    /// Whether to use HTTP/2 with prior knowledge, which multiplexes calls over one connection, instead of HTTP/1.1.
    /// </summary>
    public bool Http2 { get; init; }

    /// <summary>
    /// The first pause between two attempts; each further one is twice as long, up to <see cref="LongestBackoff"/>.
    /// </summary>
    public TimeSpan FirstBackoff { get; init; } = TimeSpan.FromMilliseconds(25);

    /// <summary>The maximum delay between two attempts.</summary>
    public TimeSpan LongestBackoff { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The clock.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>
    /// The source of backoff jitter, which keeps clients that failed together from retrying together.
    /// </summary>
    public Random Jitter { get; init; } = Random.Shared;

    /// <summary>
    /// The handler that sends the requests; null creates a <see cref="SocketsHttpHandler"/> for this client.
    /// </summary>
    public HttpMessageHandler? Handler { get; init; }

    /// <summary><see cref="Patience"/> if it was set; otherwise null.</summary>
    internal TimeSpan? SpecifiedTimeout { get; init; }

    /// <summary>Whether requests carry <see cref="Token"/>, even if null, and never that of another source.</summary>
    internal bool HasOnlyToken { get; private init; }

    internal RaftClusterOptions WithOnlyToken(string? token) => this with { Token = token, HasOnlyToken = true };
}
