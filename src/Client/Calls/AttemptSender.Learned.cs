namespace RaftCluster.Client;

/// <content>
/// This part sends to a learned address: one that a node has advertised, and that the application did not configure.
/// On the client's network it may lead to another cluster. So it must first prove that it has the same cluster as its
/// source, the configured endpoint from which it was learned. The proof is a session token of that cluster.
/// </content>
internal sealed partial class AttemptSender
{
    private static readonly TimeSpan _recheckInterval = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan _recheckTimeout = TimeSpan.FromSeconds(1);

    private async Task<Attempt> SendToLearnedAsync(
        Call call,
        Uri endpoint,
        LearnedAddress learned,
        AttemptLimits limits,
        CancellationToken cancellation
    )
    {
        var started = options.Time.GetTimestamp();
        var (proof, failure) = await CheckAsync(endpoint, limits.Idle, cancellation);
        if (failure is not null)
        {
            return failure;
        }

        // A session's own token names the cluster as well as the proof does.
        var sendsProof = call is { IsWrite: true, Session: null, NewestSession: null };
        call = sendsProof ? call with { Session = proof } : call;
        limits = limits with { Total = limits.Total - options.Time.GetElapsedTime(started) };
        var attempt = await ExchangeAsync(call, endpoint, limits, cancellation);
        return learned.Judge(attempt, IssuedSession(call.Session, attempt), sendsProof);
    }

    /// <summary>Verifies a learned address, unless its proof is recent. Any other address needs none.</summary>
    internal async ValueTask<(string? Proof, Attempt.NotSent? Failure)> CheckAsync(
        Uri endpoint,
        TimeSpan limit,
        CancellationToken cancellation
    )
    {
        if (addresses.FindLearned(endpoint) is not { } learned)
        {
            return (null, null);
        }

        // Calls that go to learned addresses would never show that the endpoint now leads to another cluster.
        var source = learned.Source;
        var age = options.Time.GetElapsedTime(Volatile.Read(ref source.CheckedAt));
        if (age >= _recheckInterval * 2)
        {
            // The client was idle, so this call waits. An endpoint that is down changes nothing.
            var wait = limit / 4 < _recheckTimeout ? limit / 4 : _recheckTimeout;
            using var timeout = new CancellationTokenSource(wait, options.Time);
            await RecheckAsync(source, _recheckTimeout)
                .WaitAsync(timeout.Token)
                .WaitAsync(cancellation)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellation.ThrowIfCancellationRequested();
            limit -= wait;
        }
        else if (age >= _recheckInterval)
        {
            StartRecheck(source);
        }

        return learned.Proof is { } proof
            ? (proof, null)
            : learned.Record(await IdentifyAsync(endpoint, limit, cancellation));
    }

    private void StartRecheck(AddressBook.Endpoint source)
    {
        Volatile.Write(ref source.CheckedAt, options.Time.GetTimestamp());
        _ = Task.Run(() => RecheckAsync(source, _maxWait));
    }

    /// <summary>Asks an endpoint for its cluster, or joins the request that is in flight.</summary>
    private async Task RecheckAsync(AddressBook.Endpoint source, TimeSpan limit)
    {
        var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        if (Interlocked.CompareExchange(ref source.Recheck, done.Task, null) is { } running)
        {
            await running;
            return;
        }

        // It throws if the client is disposed meanwhile.
        Task check = IdentifyAsync(source.Address, limit, CancellationToken.None);
        await check.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Volatile.Write(ref source.CheckedAt, options.Time.GetTimestamp());
        Volatile.Write(ref source.Recheck, null);
        done.SetResult();
    }

    /// <summary>Sends a request without credentials, whose response shows the cluster at an address.</summary>
    private Task<Attempt> IdentifyAsync(Uri address, TimeSpan limit, CancellationToken cancellation)
    {
        var check = new Call(HttpMethod.Get, "/livez")
        {
            Credentials = options.WithOnlyToken(null),
            SendsWaitHeader = false,
        };
        return ExchangeAsync(check, address, LimitsOf(check, limit, limit), cancellation);
    }
}
