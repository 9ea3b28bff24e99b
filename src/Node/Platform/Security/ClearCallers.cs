using System.Collections.Concurrent;
using System.Net;
using Microsoft.AspNetCore.Connections;

namespace RaftCluster.Node.Platform.Security;

/// <summary>
/// Logs the addresses that still connect without TLS under <c>--tls-optional</c>, so that an operator can see when none
/// is left.
/// </summary>
internal sealed partial class ClearCallers(TimeProvider time, ILogger log)
{
    /// <summary>The minimum interval between log lines for the same address and port.</summary>
    internal static readonly TimeSpan Between = TimeSpan.FromMinutes(10);

    /// <summary>The maximum number of address and port pairs that are logged.</summary>
    private const int Most = 1000;

    private readonly ConcurrentDictionary<(IPAddress Of, int? At), long> _told = new();

    /// <summary>Records a plaintext connection.</summary>
    public void Add(ConnectionContext connection)
    {
        if (connection.RemoteEndPoint is not IPEndPoint { Address: var address })
        {
            return;
        }

        var now = time.GetTimestamp();
        var place = (address, (connection.LocalEndPoint as IPEndPoint)?.Port);
        var isDue = _told.TryGetValue(place, out var at)
            ? time.GetElapsedTime(at, now) >= Between && _told.TryUpdate(place, now, at)
            : _told.Count < Most && _told.TryAdd(place, now);
        if (isDue)
        {
            LogClear(log, address, place.Port);
        }
    }

    [LoggerMessage(1804, LogLevel.Information, "{Address} speaks in clear with port {Port}, which --tls-optional allows")]
    private static partial void LogClear(ILogger logger, IPAddress address, int? port);
}
