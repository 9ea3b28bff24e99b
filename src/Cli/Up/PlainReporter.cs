using System.Globalization;
using System.Threading.Channels;
using RaftCluster.Shared;

namespace RaftCluster.Cli.Up;

/// <summary>
/// Prints the progress of <c>raftctl up</c> as one line for each event, when the output is a pipe or a file.
/// </summary>
internal sealed class PlainReporter(Terminal terminal, ClusterLayout layout) : UpReporter
{
    internal override async Task ReportAsync(ChannelReader<UpEvent> events)
    {
        await terminal.Out.WriteLineAsync(
            $"starting {Plural.Of(layout.Nodes.Length, "node")}, data in {layout.Folder}"
        );
        await foreach (var happened in events.ReadAllAsync())
        {
            if (happened is UpEvent.Ready ready)
            {
                foreach (var node in ready.Nodes)
                {
                    await terminal.Out.WriteLineAsync(
                        string.Create(
                            CultureInfo.InvariantCulture,
                            $"{node.Layout.Id}: pid {node.Pid}, http "
                                + $"{node.Layout.Http.GetLeftPart(UriPartial.Authority)}, peer {node.Layout.Peer}, "
                                + $"log {node.Layout.Log}"
                        )
                    );
                }

                await terminal.Out.WriteLineAsync($"console: {layout.ConsoleUrl}");
            }

            // Sentence returns null for an event that is not worth reporting.
            if (Sentence(happened) is { } line)
            {
                await terminal.Out.WriteLineAsync(line);
                await terminal.Out.FlushAsync();
            }
        }
    }
}
