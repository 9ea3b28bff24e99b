using System.Globalization;
using System.Net;
using System.Runtime.CompilerServices;
using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>
/// Grants, renews and revokes leases (<c>/v1/leases</c>). A lease expires unless it is kept alive, and the rows
/// attached to it are then deleted.
/// </summary>
public class LeaseClient
{
    private const string Path = "/v1/leases";

    private readonly Dispatcher _dispatcher;
    private readonly Requests _requests;

    /// <summary>Creates an instance for mocking. A test double must override the members that the test calls.</summary>
    protected LeaseClient()
    {
        _dispatcher = null!;
        _requests = null!;
    }

    internal LeaseClient(Dispatcher dispatcher, Requests requests)
    {
        _dispatcher = dispatcher;
        _requests = requests;
    }

    /// <summary>The clock for keep-alives. Its timers work even while the thread pool is busy.</summary>
    internal TimeProvider RenewalTime => _dispatcher.RenewalTime;

    /// <inheritdoc cref="Dispatcher.SignedOut"/>
    internal CancellationToken SignedOut => _dispatcher.SignedOut;

    /// <summary>Grants a lease and keeps it alive in the background. Disposing of the handle revokes it.</summary>
    /// <param name="timeToLive">
    /// The time from the last keep-alive until the lease expires, from one second to one day.
    /// </param>
    /// <param name="owner">An informational name for the lease's owner; null for none.</param>
    /// <param name="options">The durability and the idempotency key.</param>
    /// <param name="cancellation">Cancels the grant. It does not stop the renewals of a granted lease.</param>
    /// <example>
    /// <code>
    /// await using var lease = await client.Leases.HoldAsync(TimeSpan.FromSeconds(10));
    /// await client.PutAsync("services/web/1", "10.0.0.7:80"u8.ToArray(), new() { Lease = lease.Id });
    /// await ServeAsync(lease.Lost);
    /// </code>
    /// </example>
    public virtual async Task<LeaseHandle> HoldAsync(
        TimeSpan timeToLive,
        string? owner = null,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    )
    {
        var leases = new LeaseClient(_dispatcher.ForWork(), _requests);
        var (grant, sentAt, session) = await leases.GrantCoreAsync(timeToLive, owner, options, cancellation);
        // A replayed response belongs to an earlier attempt, so part of the TTL may have elapsed. Renew at once.
        var countedFrom = grant.Replayed
            ? await leases.RenewAsync(grant.Id, timeout: null, session: null, cancellation) ?? sentAt
            : sentAt;
        return new LeaseHandle(
            leases,
            grant.Id,
            new LeaseRenewer(leases, grant.Id, grant.TimeToLive, countedFrom, session)
        );
    }

    /// <summary>Grants a lease, which the caller keeps alive.</summary>
    /// <param name="timeToLive">
    /// The time from the last keep-alive until the lease expires, from one second to one day.
    /// </param>
    /// <param name="owner">An informational name for the lease's owner; null for none.</param>
    /// <param name="options">The durability and the idempotency key.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual async Task<LeaseGrant> GrantAsync(
        TimeSpan timeToLive,
        string? owner = null,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => (await GrantCoreAsync(timeToLive, owner, options, cancellation)).Grant;

    /// <summary>Renews a lease for its full time to live.</summary>
    /// <param name="id">The lease.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>Whether the lease is alive; false if it has expired or was revoked.</returns>
    public virtual async Task<bool> KeepAliveAsync(long id, CancellationToken cancellation = default) =>
        await RenewAsync(id, timeout: null, session: null, cancellation) is not null;

    /// <summary>Returns the status of a lease, or null if it does not exist.</summary>
    /// <param name="id">The lease.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual async Task<LeaseStatus?> GetAsync(long id, CancellationToken cancellation = default)
    {
        // Only the leader knows the remaining time.
        var options = new ReadOptions { Consistency = Consistency.Linearizable };
        var response = await _dispatcher.SendAsync(_requests.Read("lease.get", Target(id), options), cancellation);
        if (response.Status is HttpStatusCode.NotFound)
        {
            return null;
        }

        var body = Requests.Body(response, ClientJson.Default.LeaseBody);
        return new LeaseStatus(
            body.Id,
            body.Ttl,
            body.RemainingMs is { } ms ? TimeSpan.FromMilliseconds(ms) : null,
            body.Owner,
            [.. (body.Rows ?? []).Select(static row => row.ToRow())]
        );
    }

    /// <summary>
    /// All leases, in the order of their ids as text. A token that is limited to some rows may not list them.
    /// </summary>
    /// <param name="cancellation">Cancels the call.</param>
    public virtual async IAsyncEnumerable<ListedLease> ListAsync(
        [EnumeratorCancellation] CancellationToken cancellation = default
    )
    {
        var options = new ReadOptions { Consistency = Consistency.Linearizable };
        var owner = _dispatcher.GetOwner();
        for (var target = Path; target is not null; )
        {
            var response = await _dispatcher.SendAsync(
                _requests.Read("lease.list", target, options) with
                {
                    Owner = owner,
                },
                cancellation
            );
            var page = Requests.Body(response, ClientJson.Default.LeasesBody);
            foreach (var lease in page.Items ?? throw Requests.Malformed("a list of leases"))
            {
                yield return new ListedLease(
                    lease.Id,
                    lease.Ttl,
                    TimeSpan.FromMilliseconds(lease.RemainingMs ?? 0),
                    lease.Owner
                );
            }

            target = page.Next is { } next ? $"{Path}?start={Uri.EscapeDataString(next)}" : null;
        }
    }

    /// <summary>Revokes a lease and deletes its rows, in one transaction.</summary>
    /// <param name="id">The lease.</param>
    /// <param name="options">The durability and the idempotency key.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>Whether the lease existed.</returns>
    public virtual Task<bool> RevokeAsync(
        long id,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => RevokeAsync(id, options ?? WriteOptions.Default, session: null, cancellation);

    /// <summary>Revokes a lease only within the session token's history, because a restore reuses lease ids.</summary>
    internal async Task<bool> RevokeAsync(
        long id,
        WriteOptions options,
        string? session,
        CancellationToken cancellation
    )
    {
        var call = _requests.Write("lease.revoke", HttpMethod.Delete, Target(id), body: default, options);
        var response = await _dispatcher.SendAsync(call with { Session = session ?? call.Session }, cancellation);
        return response.Status is not HttpStatusCode.NotFound;
    }

    /// <summary>
    /// Returns the options for a final revoke or release. If the lease is already presumed lost, the timeout is short,
    /// because the cluster may be unreachable and the lease ends anyway.
    /// </summary>
    internal static WriteOptions ReleaseOptions(CancellationToken lost) =>
        new() { Patience = lost.IsCancellationRequested ? TimeSpan.FromSeconds(1) : null };

    /// <summary>
    /// Renews a lease. Returns the timestamp at which the successful request was sent, or null if the lease does not
    /// exist.
    /// </summary>
    internal async Task<long?> RenewAsync(long id, TimeSpan? timeout, string? session, CancellationToken cancellation)
    {
        // Renewing twice does no harm, so the call is retried without an idempotency key.
        var options = new WriteOptions { Idempotency = Idempotency.None, Patience = timeout };
        var call = _requests.Write("lease.keep-alive", HttpMethod.Put, Target(id), body: default, options);
        try
        {
            var response = await _dispatcher.SendAsync(
                call with
                {
                    IsRepeatable = true,
                    Session = session,
                },
                cancellation
            );
            return response.Status is HttpStatusCode.NotFound ? null : response.SentAt;
        }
        catch (RaftClusterException rejected) when (SessionTracker.IsRejected(rejected.Problem))
        {
            // The cluster was restored since the grant, so a lease with this id would be another one.
            return null;
        }
    }

    /// <summary>
    /// Grants a lease. It also returns the timestamp at which the request was sent, from which the TTL can safely be
    /// counted, and the session token that ties later calls to this history of the cluster.
    /// </summary>
    private async Task<(LeaseGrant Grant, long SentAt, string? Session)> GrantCoreAsync(
        TimeSpan timeToLive,
        string? owner,
        WriteOptions? options,
        CancellationToken cancellation
    )
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(timeToLive, TimeSpan.Zero);
        var request = JsonSerializer.SerializeToUtf8Bytes(
            new LeaseRequest(WireNames.Of(timeToLive), owner),
            ClientJson.Default.LeaseRequest
        );
        var call = _requests.Write(
            "lease.grant",
            HttpMethod.Post,
            Path,
            request,
            (options ?? WriteOptions.Default) with
            {
                ContentType = "application/json",
            }
        );
        var response = await _dispatcher.SendAsync(call, cancellation);

        // The dispatcher returns a 404 as an ordinary response, but for a grant it is an error.
        if (response.Status is HttpStatusCode.NotFound)
        {
            throw new RaftClusterException(response.Failure, endpoint: null);
        }

        var body = Requests.Body(response, ClientJson.Default.LeaseBody, outcome: Outcome.Applied);
        var grant = new LeaseGrant(body.Id, body.Ttl) { Replayed = response.Headers.Replayed };
        return (grant, response.SentAt, response.Headers.Session);
    }

    private static string Target(long id) => string.Create(CultureInfo.InvariantCulture, $"{Path}/{id}");
}

/// <summary>A lease that was granted.</summary>
/// <param name="Id">Its id.</param>
/// <param name="TimeToLive">The time from the last keep-alive until the lease expires.</param>
public sealed record LeaseGrant(long Id, TimeSpan TimeToLive)
{
    /// <summary>Whether this is the stored response to an earlier attempt with the same idempotency key.</summary>
    public bool Replayed { get; init; }
}

/// <summary>The status of a lease.</summary>
/// <param name="Id">Its id.</param>
/// <param name="TimeToLive">The time from the last keep-alive until the lease expires.</param>
/// <param name="Remaining">The time until the lease expires, as measured by the leader.</param>
/// <param name="Owner">The owner.</param>
/// <param name="Rows">The rows attached to the lease.</param>
public sealed record LeaseStatus(
    long Id,
    TimeSpan TimeToLive,
    TimeSpan? Remaining,
    string? Owner,
    IReadOnlyList<LeaseRow> Rows
);

/// <summary>A lease in a list.</summary>
/// <param name="Id">Its id.</param>
/// <param name="TimeToLive">The time from the last keep-alive until the lease expires.</param>
/// <param name="Remaining">The time until the lease expires, as measured by the leader.</param>
/// <param name="Owner">The owner.</param>
public sealed record ListedLease(long Id, TimeSpan TimeToLive, TimeSpan Remaining, string? Owner);

/// <summary>A row that is attached to a lease.</summary>
/// <param name="Table">Its table.</param>
/// <param name="Key">Its key.</param>
public sealed record LeaseRow(string Table, string Key);
