using System.CommandLine;
using RaftCluster.Chaos.Runs;

namespace RaftCluster.Chaos.Ageing;

/// <summary>The command <c>chaos ageing</c>, which looks for what grows with a cluster's age.</summary>
internal static class AgeingCommand
{
    public static Command Create() =>
        new JudgedCommand("ageing", [], static (run, stop) => new AgeingRun(run.Console, run.Options, stop).RunAsync())
        {
            DefaultFaults = "none",
        }.Create("Ages a cluster by a day in every ten seconds. Memory, files and the time of a start must level off.");
}
