namespace RaftCluster.Cli;

/// <summary>A point in a cluster's history. At most one of the two is set.</summary>
internal readonly record struct UndoMoment(long? Revision, DateTimeOffset? Time)
{
    internal bool IsGiven => Revision is not null || Time is not null;
}

/// <summary>What the user asks of <c>raftctl undo</c>.</summary>
/// <param name="Plan">The rows, and whether changed ones stay.</param>
/// <param name="Start">The last moment before the mistake.</param>
/// <param name="End">The mistake's last moment, if the user has named it.</param>
internal sealed record UndoRequest(ImportPlan Plan, UndoMoment Start, UndoMoment End)
{
    internal const string Reversed =
        "The range to undo ends before it begins: --until-time or --until-revision must be later than "
        + "--to-time or --to-revision.";

    /// <summary>How far the cluster's clock may be ahead of this one. A wrong time zone is further off.</summary>
    private static readonly TimeSpan _clockTolerance = TimeSpan.FromMinutes(1);

    /// <inheritdoc cref="UndoRules.Only"/>
    internal required string[] Only { get; init; }

    /// <summary>False to only show what would be written.</summary>
    internal required bool Writes { get; init; }

    /// <summary>Whether indexes come back that may have been dropped on purpose.</summary>
    internal required bool WithIndexes { get; init; }

    /// <summary>Whether a wrong value is reverted although a later write to its row has kept it.</summary>
    internal required bool AlsoWritten { get; init; }

    /// <inheritdoc cref="UndoRules.KeepsWritten"/>
    internal bool KeepsWritten => Plan.KeepsExisting && !AlsoWritten;

    /// <summary>Null to read the earlier rows from the cluster's history.</summary>
    internal required string? Archive { get; init; }

    /// <summary>The names of the given options that apply only to an archive.</summary>
    internal required string[] ArchiveOptions { get; init; }

    /// <summary>Returns why the options don't fit together, or null.</summary>
    internal (string Message, string? Hint)? Validate(DateTimeOffset now) =>
        this switch
        {
            { Only: not [], Plan.HasColumns: false } => ("--column needs --table, because kv has no columns", null),
            _ when End.Time < Start.Time || End.Revision < Start.Revision => (Reversed, "See 'raftctl --help'."),
            { AlsoWritten: true, End.IsGiven: false } => (
                "--also-written needs --until-time or --until-revision",
                null
            ),
            _ when (End.Time ?? Start.Time) > now + _clockTolerance => (
                $"{(End.Time is null ? "--to-time" : "--until-time")} is in the future: it is "
                    + $"{End.Time ?? Start.Time:u}, and now is {now:u}",
                "Check its time zone."
            ),
            { Archive: null, ArchiveOptions: [var unused, ..] } => ($"{unused} needs --archive", null),
            _ => null,
        };
}
