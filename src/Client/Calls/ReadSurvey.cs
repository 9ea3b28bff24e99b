using System.Net;

namespace RaftCluster.Client;

/// <summary>
/// Finds the nodes for <see cref="ReadBalancer"/>: it lists the members, and times a probe of each. Reads start the
/// surveys, so an idle client sends nothing.
/// </summary>
internal sealed class ReadSurvey(RaftClusterOptions options, ReadBalancer balancer)
{
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan _degradedInterval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _listInterval = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan _requestTimeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan _maxFirstWait = TimeSpan.FromSeconds(1);

    // Nodes that are as near as the first to respond may still be connecting. Without a wait for them, short-lived
    // programs, and the change feeds that a program opens at startup, would all use the first endpoint.
    private static readonly TimeSpan _waitForNearNodes = TimeSpan.FromMilliseconds(60);

    private readonly TaskCompletionSource _firstResult = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Call _probe = new(HttpMethod.Get, NodeProber.Target)
    {
        Credentials = options.WithOnlyToken(null),
        SendsWaitHeader = false,
        MaxResponse = NodeProber.MaxResponseLength,
    };

    private bool _isRunning;
    private long _endedAt = long.MinValue;
    private long _listedAt = long.MinValue;
    private Uri[] _members = [];

    /// <summary>
    /// Starts a survey if one is due. Only a client's first reads wait, until the near nodes have responded.
    /// </summary>
    /// <param name="caller">Lists the members with its token, because a client of many users may have none.</param>
    /// <param name="timeout">The timeout of the read.</param>
    /// <param name="cancellation">Ends the wait.</param>
    internal async ValueTask RefreshAsync(Dispatcher caller, TimeSpan timeout, CancellationToken cancellation)
    {
        if (
            HasPassed(Volatile.Read(ref _endedAt), balancer.IsDegraded ? _degradedInterval : _interval)
            && !Interlocked.Exchange(ref _isRunning, true)
        )
        {
            Start(caller);
        }

        // A blocking call must not wait for the thread pool.
        if (!_firstResult.Task.IsCompleted && !BlockingCalls.IsEnabled)
        {
            await _firstResult
                .Task.WaitAsync(timeout / 4 < _maxFirstWait ? timeout / 4 : _maxFirstWait, options.Time, cancellation)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>The current or last survey, which never fails.</summary>
    internal Task Latest { get; private set; } = Task.CompletedTask;

    private void Start(Dispatcher caller) => Latest = Task.Run(() => RunAsync(caller));

    private async Task RunAsync(Dispatcher caller)
    {
        var usesAdvertisedAddresses = options is { FollowLeader: true, ReadFrom: not ReadFrom.Listed };
        var tokenMayList = caller.Selector.MayListMembers(caller.IsView);
        var isListStale = balancer.IsDegraded || HasPassed(_listedAt, _listInterval);
        if (usesAdvertisedAddresses && tokenMayList && isListStale)
        {
            // The known nodes serve if this fails. The reads themselves report what is wrong.
            await ListAsync(caller).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        Uri[] addresses = [.. options.Endpoints.Union(_members)];
        balancer.BeginSurvey(addresses);
        var anyReady = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var probes = Task.WhenAll(addresses.Select(address => ProbeAsync(caller.Sender, address, anyReady)));
        await Task.WhenAny(probes, anyReady.Task);
        await probes.WaitAsync(_waitForNearNodes, options.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _firstResult.TrySetResult();

        await probes.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Volatile.Write(ref _endedAt, options.Time.GetTimestamp());
        Volatile.Write(ref _isRunning, false);
    }

    private async Task ListAsync(Dispatcher caller)
    {
        try
        {
            // Its own tracker keeps the response out of the caller's session.
            var call = ClusterCall.View with
            {
                PrefersLeader = false,
                Timeout = _requestTimeout,
                Tracker = new(),
            };
            var response = await caller.SendAsync(call, CancellationToken.None);
            if (ClusterCall.Read(response) is { } status)
            {
                caller.Selector.LearnStatus(response, status);

                // ReadFrom.Leader needs only the leader. The address book now has each URL whose cluster can be
                // verified, and no read may go to another, or from HTTPS to plain HTTP.
                _members =
                [
                    .. status
                        .Members.Where(member => options.ReadFrom is ReadFrom.Nearest || member.Id == status.Leader?.Id)
                        .Select(static member => member.Url)
                        .OfType<Uri>()
                        .Where(url => caller.Connection.Addresses.Contains(url) && !caller.Selector.IsDowngrade(url)),
                ];
                _listedAt = options.Time.GetTimestamp();
            }
        }
        catch (RaftClusterException denied) when (denied.Problem?.Status is (int)HttpStatusCode.Forbidden)
        {
            caller.Selector.StopResolvingLeaders(caller.IsView);
        }
    }

    private async Task ProbeAsync(AttemptSender sender, Uri address, TaskCompletionSource anyReady)
    {
        // The faster of two probes counts, because the first may have had to connect.
        if (await TimeIfReadyAsync() is { } first && await TimeIfReadyAsync() is { } second)
        {
            var roundTrip = first.Time < second.Time ? first.Time : second.Time;
            balancer.RecordReady(address, _members.Contains(address), second.Headers, roundTrip);

            // With ReadFrom.Leader the balancer ignores a follower, and the first reads must go on waiting.
            if (balancer.Count > 0)
            {
                anyReady.TrySetResult();
            }
        }
        else
        {
            balancer.Avoid(address);
        }

        async Task<(ResponseHeaders Headers, TimeSpan Time)?> TimeIfReadyAsync() =>
            await sender.SendAsync(_probe, address, _requestTimeout, CancellationToken.None)
                is Attempt.Responded { Status: HttpStatusCode.OK, Headers.IsSlow: false } ready
                ? (ready.Headers, options.Time.GetElapsedTime(ready.SentAt))
                : null;
    }

    private bool HasPassed(long since, TimeSpan time) =>
        since == long.MinValue || options.Time.GetElapsedTime(since) >= time;
}
