using System.CommandLine;
using RaftCluster.Cli;

namespace RaftCluster.Tests.Cli;

/// <summary>The commands of <c>raftctl</c>, to parse with and never to run.</summary>
internal static class CommandTree
{
    public static RootCommand Root() =>
        Raftctl.Root(
            new Terminal
            {
                Out = TextWriter.Null,
                OutBytes = Stream.Null,
                Error = TextWriter.Null,
                In = Stream.Null,
                IsInteractive = false,
                Environment = _ => null,
            }
        );
}
