using System.CommandLine;
using RaftCluster.Bench.Archive;

namespace RaftCluster.Bench;

/// <content>What the archive costs.</content>
internal static partial class BenchCommand
{
    private static Command Archive()
    {
        var segments = Number("--segments", "How many segments the larger restore has.", 8_640, 10, 1_000_000);
        var archivers = Number("--archivers", "How many of the three nodes archive; followers come first.", 1, 1, 3);
        var repeat = Number("--repeat", "How many rounds of puts each cluster gets.", 3, 1, 100);
        var duration = Span("--duration", "How long a round lasts.", "5s");
        var (folder, program) = RecoveryOptions();
        var command = new Command("archive", "Measures puts beside an archive, and the restore of many segments.")
        {
            segments,
            archivers,
            repeat,
            duration,
            folder,
            program,
        };
        command.SetAction(
            (parsed, stop) =>
                OrOneLineAsync(() =>
                    new ArchiveRun(
                        parsed.GetValue(program) ?? Repository.Node(),
                        DataFolderIn(parsed.GetRequiredValue(folder))
                    )
                    {
                        Segments = parsed.GetValue(segments),
                        Archivers = parsed.GetValue(archivers),
                        Repeats = parsed.GetValue(repeat),
                        Duration = parsed.GetValue(duration),
                    }.MeasureAsync(stop)
                )
        );
        return command;
    }
}
