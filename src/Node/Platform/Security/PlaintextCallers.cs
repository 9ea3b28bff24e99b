using System.Collections.Concurrent;
using System.Net;
using Microsoft.AspNetCore.Connections;

namespace RaftCluster.Node.Platform.Security;

/// <summary>
/// Logs the addresses that still connect without TLS under <c>--tls-optional</c>, so that an operator can see when none
/// is left.
/// </summary>
internal sealed partial class PlaintextCallers(TimeProvider time, ILogger log)
{
    /// <summary>The minimum interval between log lines for the same address and port.</summary>
    internal static readonly TimeSpan LogInterval = TimeSpan.FromMinutes(10);

    /// <summary>The maximum number of address and port pairs that are logged.</summary>
    private const int MaxEntries = 1000;

    /// <summary>The timestamp of the last log line for each caller's address and port of this node.</summary>
    private readonly ConcurrentDictionary<(IPAddress Caller, int? LocalPort), long> _loggedAt = new();

    public void Add(ConnectionContext connection)
    {
        if (connection.RemoteEndPoint is not IPEndPoint { Address: var address })
        {
            return;
        }

        var now = time.GetTimestamp();
        var key = (address, (connection.LocalEndPoint as IPEndPoint)?.Port);
        // Of several concurrent connections, only the one whose TryUpdate or TryAdd succeeds is logged.
        var isDue = _loggedAt.TryGetValue(key, out var at)
            ? time.GetElapsedTime(at, now) >= LogInterval && _loggedAt.TryUpdate(key, now, at)
            : _loggedAt.Count < MaxEntries && _loggedAt.TryAdd(key, now);
        if (isDue)
        {
            LogClear(log, address, key.Port);
        }
    }

    [LoggerMessage(
        1804,
        LogLevel.Information,
        "{Address} connected without TLS to port {Port}, which --tls-optional allows"
    )]
    private static partial void LogClear(ILogger logger, IPAddress address, int? port);
}
