using System.CommandLine;
using RaftCluster.Chaos.Runs;

namespace RaftCluster.Chaos.Documents;

/// <summary>The command <c>chaos documents</c>, in which editors share a document under faults.</summary>
internal static class DocumentsCommand
{
    private static readonly string[] _mutants = ["say-saved-early", "fold-without-comparing", "send-no-removals"];

    /// <summary>Creates it.</summary>
    public static Command Create() =>
        new JudgedCommand(
            "documents",
            _mutants,
            static (run, stop) => new DocumentsRun(run.Console, run.Options, stop).RunAsync(run.Faults)
        ).Create("Has editors share a document under faults, then restores the cluster.");
}
