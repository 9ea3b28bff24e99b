using System.Text;
using System.Text.RegularExpressions;
using RaftCluster.Cli;
using RaftCluster.Tests.Client;

namespace RaftCluster.Tests.Cli;

/// <summary>Runs raftctl in this process and keeps what it printed.</summary>
internal sealed partial class Prompt
{
    private string _out = "";
    private string _error = "";

    internal string? Endpoints { get; init; }

    internal string Input { get; init; } = "";

    /// <summary>Standard input, instead of <see cref="Input"/>.</summary>
    internal Stream? In { get; init; }

    internal bool IsInteractive { get; init; }

    internal bool IsTyped { get; init; }

    internal bool IsInScript { get; init; }

    /// <summary>RAFT_FENCE.</summary>
    internal string? Fence { get; init; }

    /// <summary>RAFT_TOKEN.</summary>
    internal string? Token { get; init; }

    /// <summary>RAFT_TOKEN_FILE.</summary>
    internal string? TokenFile { get; init; }

    /// <summary>Other environment variables. Those of this process are never read.</summary>
    internal Dictionary<string, string> Variables { get; init; } = [];

    internal VirtualTime Time { get; init; } = new();

    /// <summary>The clock instead of <see cref="Time"/>, beside a real node.</summary>
    internal TimeProvider? Clock { get; init; }

    internal SignalRelay Signals { get; init; } = new();

    /// <summary>Ctrl-C.</summary>
    internal CancellationToken Stop { get; init; }

    internal string Out => _out;

    /// <summary><see cref="Out"/> with the line ends as they were written.</summary>
    internal string ExactOut { get; private set; } = "";

    internal string Error => _error;

    /// <summary>The lines of <see cref="Out"/> as a terminal shows them, without colours.</summary>
    internal string[] Lines => [.. Colour().Replace(_out, "").Split('\n').Select(line => line.TrimEnd())];

    [GeneratedRegex("\u001b\\[[0-9;]*m")]
    private static partial Regex Colour();

    private static string WithLineFeeds(StringWriter writer) =>
        writer.ToString().Replace(Environment.NewLine, "\n", StringComparison.Ordinal);

    internal async Task<int> RunAsync(params string[] args)
    {
        using var text = new StringWriter();
        using var bytes = new MemoryStream();
        using var error = new StringWriter();
        using var input = new MemoryStream(Encoding.UTF8.GetBytes(Input));
        var terminal = new Terminal
        {
            Out = text,
            OutBytes = bytes,
            Error = error,
            In = In ?? input,
            Time = Clock ?? Time,
            Signals = Signals,
            IsInteractive = IsInteractive,
            IsTyped = IsTyped,
            IsInScript = IsInScript,
            Environment = name =>
                Variables.GetValueOrDefault(name)
                ?? name switch
                {
                    "RAFT_ENDPOINTS" => Endpoints,
                    "RAFT_FENCE" => Fence,
                    "RAFT_TOKEN" => Token,
                    "RAFT_TOKEN_FILE" => TokenFile,
                    _ => null,
                },
        };
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Stop, TestContext.Current.CancellationToken);
        var code = await Raftctl.RunAsync(args, terminal, stop.Token);
        var written = Encoding.UTF8.GetString(bytes.ToArray());
        (_out, _error, ExactOut) = (WithLineFeeds(text) + written, WithLineFeeds(error), $"{text}{written}");
        return code;
    }
}
