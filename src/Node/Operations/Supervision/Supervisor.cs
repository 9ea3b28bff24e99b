using System.Globalization;
using System.Net.Sockets;
using Microsoft.Extensions.Hosting.Systemd;

namespace RaftCluster.Node.Operations.Supervision;

/// <summary>
/// Reports the node's state to systemd, through the <c>NOTIFY_SOCKET</c> of a service with <c>Type=notify</c>. Without
/// that socket it does nothing.
/// </summary>
/// <param name="log">Gets a warning if a notification fails.</param>
internal sealed partial class Supervisor(ILogger log)
{
    private readonly SystemdNotifier _notifier = new();

    /// <summary>Whether a service manager expects notifications.</summary>
    public bool IsEnabled => _notifier.IsEnabled;

    /// <summary>
    /// The time without a heartbeat after which systemd kills this process; null if there is no watchdog.
    /// </summary>
    public static TimeSpan? WatchdogTimeout { get; } =
        WatchdogTimeoutOf(
            Environment.GetEnvironmentVariable("WATCHDOG_USEC"),
            Environment.GetEnvironmentVariable("WATCHDOG_PID"),
            Environment.ProcessId
        );

    /// <summary>Sets the status text that <c>systemctl status</c> shows.</summary>
    public void SetStatus(string status) => Notify($"STATUS={status}");

    public void Ready(string status) => Notify($"READY=1\nSTATUS={status}");

    /// <summary>Sends a watchdog heartbeat.</summary>
    public void Heartbeat(string status) => Notify($"WATCHDOG=1\nSTATUS={status}");

    public void Stopping(string status) => Notify($"STOPPING=1\nSTATUS={status}");

    /// <summary>
    /// Parses systemd's watchdog variables. Returns null if they are for another process, or if the timeout is missing
    /// or out of range. Its milliseconds must fit into an <c>int</c>.
    /// </summary>
    /// <param name="microseconds">The variable <c>WATCHDOG_USEC</c>.</param>
    /// <param name="process">
    /// The variable <c>WATCHDOG_PID</c>, the process that the watchdog is for; null for any.
    /// </param>
    /// <param name="self">This process's id.</param>
    internal static TimeSpan? WatchdogTimeoutOf(string? microseconds, string? process, int self) =>
        (process is null || process == self.ToString(CultureInfo.InvariantCulture))
        && long.TryParse(microseconds, NumberStyles.None, CultureInfo.InvariantCulture, out var timeout)
        && timeout is > 0 and <= int.MaxValue * 1000L
            ? TimeSpan.FromMicroseconds(timeout)
            : null;

    private void Notify(string state)
    {
        if (!IsEnabled)
        {
            return;
        }

        try
        {
            _notifier.Notify(new ServiceState(state));
        }
        catch (SocketException failure)
        {
            // Only log it. The service manager acts on missing notifications, and a serving node has no reason to exit.
            LogNotifyFailed(log, failure.Message);
        }
    }

    [LoggerMessage(31, LogLevel.Warning, "the service manager could not be notified of this node's state: {Reason}")]
    private static partial void LogNotifyFailed(ILogger log, string reason);
}
