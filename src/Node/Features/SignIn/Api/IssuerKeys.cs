using System.Collections.Concurrent;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>
/// Keeps the stored public keys of the issuers (identity providers whose JWTs are accepted) up to date. Only the leader
/// fetches them, and it writes a row only when the result differs.
/// </summary>
/// <remarks>
/// A refresh has three causes: a timer, an administrator's request, and a JWT that is signed with an unknown key.
/// Anybody can cause the last one, so it goes through <see cref="RefreshThrottledAsync"/>. On a follower, it calls the
/// leader, which handles that in <see cref="ServeAsync"/>.
/// </remarks>
/// <param name="gate">Waits until the local rows are up to date.</param>
/// <param name="callLeader">Requests a throttled refresh of an issuer, and returns whether that succeeded.</param>
internal sealed class IssuerKeys(
    IConsensus consensus,
    ReadGate gate,
    IssuerDirectory issuers,
    KeyFetcher fetcher,
    TimeProvider time,
    Func<Member, string, CancellationToken, Task<bool>> callLeader,
    CancellationToken stopping
)
{
    /// <summary>The minimum time between two fetches that unknown keys cause.</summary>
    public static readonly TimeSpan FetchPause = TimeSpan.FromSeconds(10);

    /// <summary>The minimum time between two such requests of a follower to the leader.</summary>
    private static readonly TimeSpan _followerPause = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan _throttledTimeout = KeyFetcher.Timeout + TimeSpan.FromSeconds(2);

    /// <summary>
    /// The margin when a JWT's time of issue (<c>iat</c>) is compared with that of a fetch. The claim has whole
    /// seconds, and comes from the provider's clock.
    /// </summary>
    private static readonly TimeSpan _issueTolerance = TimeSpan.FromSeconds(2);

    // For each issuer, when the last successful fetch that this node knows of began.
    private readonly ConcurrentDictionary<string, DateTimeOffset> _fetchedAt = new(StringComparer.Ordinal);

    // The lock guards the last throttled attempt of each issuer, which is kept until its pause has passed.
    private readonly Lock _gate = new();
    private readonly Dictionary<string, Attempt> _throttled = [];

    public IssuerDirectory Issuers => issuers;

    public KeyFetcher Fetcher => fetcher;

    /// <summary>
    /// A lock for <see cref="IssuerWrite"/>: one issuer is defined at a time, so that two can't get the same
    /// <c>iss</c>.
    /// </summary>
    public FairQueue<string> Definitions { get; } = new(capacity: 1);

    /// <summary>Fetches an issuer's keys now, on the leader.</summary>
    /// <param name="acceptsEmpty">
    /// Whether an empty list from the provider removes all keys. Only an administrator's refresh sets this.
    /// </param>
    /// <returns>The issuer, or why it could not be refreshed; null if this node does not lead.</returns>
    public async ValueTask<Result?> RefreshAsync(
        string name,
        TimeSpan timeout,
        bool acceptsEmpty,
        CancellationToken cancellation
    )
    {
        // Each round first catches up with the committed rows, so that it fetches for the issuer's newest definition.
        while (await gate.ConfirmAsync(cancellation) == ReadGateResult.Open)
        {
            if (issuers.Current.Named(name) is not { } issuer)
            {
                return new Result.Rejected(Issuer.Absent(name));
            }

            var startedAt = consensus.Clock.GetUtcNow();
            var fetched = await fetcher.FetchAsync(issuer.Definition, timeout, cancellation);
            fetched = acceptsEmpty ? fetched : fetched.FailedIfEmpty();
            // A failed fetch leaves the known keys, and records its error.
            var updated = issuer.After(fetched);
            if (!cancellation.IsCancellationRequested && !HaveSameRow(updated, issuer))
            {
                // The put applies only if the issuer's row is unchanged.
                switch (await consensus.ProposeAsync(updated.EncodePut(), Durability.Quorum, cancellation))
                {
                    case Proposal.Done { Outcome: Outcome.Transacted { Results: [OperationResult.Written] } done }:
                        updated = updated with { Revision = done.Revision };
                        break;
                    case Proposal.Done { Outcome: Outcome.Transacted }:
                        // The issuer changed during the fetch.
                        continue;
                    case Proposal.NotLeader:
                        return null;
                    case Proposal.Unknown:
                        const string Late = "the keys were not stored in time, but may still be";
                        return new Result.Rejected(
                            Unavailable(Late).Problem with
                            {
                                Detail = Late,
                                Outcome = ProblemOutcome.Unknown,
                            }
                        );
                    default:
                        return Unavailable("the keys could not be stored in time");
                }
            }

            if (fetched.Failure is { } failure)
            {
                return Unavailable(failure);
            }

            _fetchedAt[name] = startedAt;
            return Found(updated);
        }

        return cancellation.IsCancellationRequested ? Unavailable("no leader responded in time") : null;
    }

    /// <summary>
    /// Has an issuer's keys fetched because a JWT names an unknown one. Anybody can send such JWTs, so callers share
    /// a running attempt, and get no other for a while.
    /// </summary>
    /// <returns>Whether the leader's rows have the keys that the provider listed at that attempt.</returns>
    public Task<bool> RefreshThrottledAsync(string name)
    {
        var leads = consensus.Leadership.Role == Role.Leader;
        lock (_gate)
        {
            ForgetAttemptsAfterTheirPause();
            if (!_throttled.TryGetValue(name, out var recent))
            {
                recent = new(time.GetTimestamp(), leads ? FetchPause : _followerPause, TryRefreshAsync(name, leads));
                _throttled[name] = recent;
                return recent.Result;
            }

            // No new fetch is allowed during the pause. A finished attempt counts as a failure even if it succeeded:
            // the provider may have added the key since then, so the caller must not reject the JWT for good.
            return recent.Result.IsCompleted ? Task.FromResult(false) : recent.Result;
        }
    }

    /// <summary>
    /// Whether the unknown key of a JWT can't be a new one: the provider has withdrawn it, or has listed its keys
    /// without it since the JWT was issued.
    /// </summary>
    public bool IsKeyGone(string name, Jwt jwt) =>
        (jwt.Header.Text("kid") is { } id && issuers.Current.Named(name)?.Withdrawn.Contains(id) == true)
        || (_fetchedAt.TryGetValue(name, out var fetchedAt) && jwt.TimeOf("iat") < fetchedAt - _issueTolerance);

    /// <summary>Serves a request to refresh an issuer, on a node that believes it leads.</summary>
    /// <returns>Null if this node does not lead.</returns>
    public async ValueTask<Result?> ServeAsync(
        RequestContext request,
        string name,
        bool isThrottled,
        CancellationToken deadline
    )
    {
        // A follower's request for an unknown key is throttled, and an administrator's is not. An unknown issuer needs
        // no throttle, because RefreshAsync rejects it without a fetch.
        if (!isThrottled || issuers.Current.Named(name) is null)
        {
            // The provider gets half of the request's time, which leaves the rest for storing the result.
            return EarlierEffects.None(
                await RefreshAsync(name, request.Options.Wait / 2, acceptsEmpty: true, deadline)
            );
        }

        return await RefreshThrottledAsync(name) && issuers.Current.Named(name) is { } issuer
            ? Found(issuer)
            : Unavailable("the last attempt to fetch the keys failed, or was too recent to repeat");
    }

    private void ForgetAttemptsAfterTheirPause()
    {
        foreach (var (issuerName, attempt) in _throttled)
        {
            if (attempt.Result.IsCompleted && time.GetElapsedTime(attempt.Started) >= attempt.Pause)
            {
                _throttled.Remove(issuerName);
            }
        }
    }

    private static bool HaveSameRow(Issuer left, Issuer right) => left.ToJson().AsSpan().SequenceEqual(right.ToJson());

    private async Task<bool> TryRefreshAsync(string name, bool leads)
    {
        // The caller holds the lock. Yield, so that the refresh does not run inside it.
        await Task.Yield();
        using var limit = new TimeLimit(_throttledTimeout, time, stopping);
        try
        {
            if (leads)
            {
                return await RefreshAsync(name, KeyFetcher.Timeout, acceptsEmpty: false, limit.Token) is IssuerFound;
            }

            // The leader may respond with a fetch that was already running. So assume the earliest time at which that
            // can have begun, or IsKeyGone could take a new key for a withdrawn one.
            var startedAt = consensus.Clock.GetUtcNow() - _throttledTimeout;
            var isFetched =
                await callLeader(await consensus.WaitForLeaderAsync(limit.Token), name, limit.Token)
                && await gate.ConfirmAsync(limit.Token) == ReadGateResult.Open;
            if (isFetched)
            {
                _fetchedAt[name] = startedAt;
            }

            return isFetched;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    private static IssuerFound Found(Issuer issuer) => new(issuer.Revision, issuer);

    private static Result.Rejected Unavailable(string reason) =>
        new(new Problem(ProblemCode.IssuerUnavailable, $"{reason}; the known keys stay in use") { Retryable = true });

    private sealed record Attempt(long Started, TimeSpan Pause, Task<bool> Result);
}
