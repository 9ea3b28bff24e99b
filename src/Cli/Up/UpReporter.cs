using System.Threading.Channels;

namespace RaftCluster.Cli.Up;

internal abstract class UpReporter
{
    internal abstract Task ReportAsync(ChannelReader<UpEvent> events);

    /// <summary>Formats an event as one line; null if it is not worth reporting.</summary>
    protected static string? Sentence(UpEvent happened) =>
        happened switch
        {
            UpEvent.Ready ready => $"ready: {ready.Leader} leads",
            UpEvent.LeaderChanged leader => string.Create(
                System.Globalization.CultureInfo.InvariantCulture,
                $"{leader.Node} leads, term {leader.Term}"
            ),
            UpEvent.LeaderLost => "no leader",
            UpEvent.Exited exited => string.Create(
                System.Globalization.CultureInfo.InvariantCulture,
                $"{exited.Node} ended (pid {exited.Pid}): {exited.Reason}"
            ),
            UpEvent.Restarted again => string.Create(
                System.Globalization.CultureInfo.InvariantCulture,
                $"{again.Node} started again (pid {again.Pid})"
            ),
            UpEvent.GivenUp given => $"{given.Node} stays down: {given.Reason}",
            UpEvent.Stopping => "stopping all nodes; Ctrl-C again kills them",
            UpEvent.Killed killed => $"{killed.Node} did not stop in time and was killed",
            UpEvent.Stopped => "stopped",
            _ => null,
        };
}
