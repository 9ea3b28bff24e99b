namespace RaftCluster.Node.Platform.Security;

/// <summary>
/// The background task that checks the TLS files every second. It closes the connections of nodes whose CA was removed
/// from <c>--tls-ca</c>, and warns before this node's certificate, or one of its CAs, expires.
/// </summary>
internal static partial class CertificateWatch
{
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(1);

    /// <summary>
    /// From this long before an expiry, the node warns once a day. The Prometheus alert in <c>deploy</c> has the same
    /// threshold.
    /// </summary>
    private static readonly TimeSpan _expiresSoon = TimeSpan.FromDays(14);

    public static IAsyncDisposable Start(
        WatchedFiles<CertificateSet> files,
        AdmittedPeers peers,
        TimeProvider time,
        ILogger log
    ) =>
        new BackgroundLoops().Start("certificates", OnFailure.Restart, stop => RunAsync(files, peers, time, log, stop));

    /// <summary>Warns if the chain expires soon, unless it has warned with as many days left.</summary>
    /// <returns>The days that were left at the last warning.</returns>
    public static int? WarnOfExpiry(CertificateChain chain, int? warnedDaysLeft, TimeProvider time, ILogger log)
    {
        var left = chain.NotAfter - time.GetUtcNow().UtcDateTime;
        var daysLeft = (int)Math.Floor(left.TotalDays);
        if (left >= _expiresSoon || daysLeft == warnedDaysLeft)
        {
            return warnedDaysLeft;
        }

        LogExpiry(log, chain.FirstToExpire, daysLeft < 0 ? "expired" : "expires", chain.NotAfter);
        return daysLeft;
    }

    private static async Task RunAsync(
        WatchedFiles<CertificateSet> files,
        AdmittedPeers peers,
        TimeProvider time,
        ILogger log,
        CancellationToken token
    )
    {
        using var timer = new PeriodicTimer(_interval, time);
        int? warnedDaysLeft = null;
        while (await timer.WaitForNextTickAsync(token))
        {
            var set = files.Current;
            foreach (var subject in peers.CloseUntrusted(set))
            {
                LogClosed(log, subject);
            }

            warnedDaysLeft = WarnOfExpiry(set.Chain, warnedDaysLeft, time, log);
        }
    }

    [LoggerMessage(1808, LogLevel.Information, "closed the connections of {Subject}: its CA is no longer in --tls-ca")]
    private static partial void LogClosed(ILogger log, string subject);

    [LoggerMessage(
        1809,
        LogLevel.Warning,
        "the certificate of {Subject} {Verb} at {End:u}: from then on, new connections to this node fail"
    )]
    private static partial void LogExpiry(ILogger log, string subject, string verb, DateTime end);
}
