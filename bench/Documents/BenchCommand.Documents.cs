using System.CommandLine;
using RaftCluster.Bench.Documents;

namespace RaftCluster.Bench;

/// <content>Documents that several people edit.</content>
internal static partial class BenchCommand
{
    private static Command Documents()
    {
        var rate = Number("--rate", "Keystrokes a second, in all documents together.", 1_000, 1, 100_000);
        var documents = Number("--documents", "In how many documents they are typed.", 25, 1, 1_000);
        var editors = Number("--editors", "How many more editors are open when memory is read.", 1_000, 0, 9_000);
        var duration = Span("--duration", "How long the editors type.", "10s");
        var warmUp = Span("--warmup", "How long they type before that.", "20s");
        var (folder, program) = RecoveryOptions();
        var command = new Command("documents", "Measures keystrokes of Yjs editors, here and with Hocuspocus.")
        {
            rate,
            documents,
            editors,
            duration,
            warmUp,
            folder,
            program,
        };
        command.SetAction(
            (parsed, stop) =>
                OrOneLineAsync(() =>
                    new DocumentsRun(
                        parsed.GetValue(program) ?? Repository.Node(),
                        DataFolderIn(parsed.GetRequiredValue(folder)),
                        new()
                        {
                            ["rate"] = parsed.GetValue(rate),
                            ["documents"] = parsed.GetValue(documents),
                            ["editors"] = parsed.GetValue(editors),
                            ["duration"] = parsed.GetValue(duration).TotalSeconds,
                            ["warmUp"] = parsed.GetValue(warmUp).TotalSeconds,
                        }
                    ).MeasureAsync(stop)
                )
        );
        return command;
    }
}
