using System.Text.Json.Serialization;

namespace RaftCluster.Chaos.History;

/// <summary>The end of the command of <c>test</c>. An interrupted run has none.</summary>
internal sealed record CommandRecord : HistoryRecord
{
    /// <summary>When it started, in microseconds since the run began.</summary>
    public required long Begin { get; init; }

    public required long End { get; init; }

    /// <summary>Null if the harness killed it at its timeout.</summary>
    public int? ExitCode { get; init; }

    /// <summary>Whether the harness's table was emptied or dropped, so that its checks prove nothing.</summary>
    public bool ProbesRemoved { get; init; }

    /// <summary>How it ended, as a sentence.</summary>
    [JsonIgnore]
    public string Result =>
        ExitCode switch
        {
            0 => "The command passed.",
            null => "The command was killed at its --timeout.",
            _ => $"The command failed with exit code {ExitCode}.",
        };
}
