using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Tools.LogTool;

/// <summary>
/// The result of <c>raftcluster-node log verify</c>: the totals of a log, and all damage found in it and in its vote
/// file.
/// </summary>
internal sealed class Verification
{
    // Each step's finding is a LogFinding.Damaged. Its index is the first entry that can't be trusted; null for none.
    private readonly List<LogStep> _damage = [];

    // Checks the order of the records, and knows the first and last entry. An index of 0 means that there is none.
    private readonly LogChecker _checker;
    private readonly string _folder;

    // Void counts the segments from before a reset of the log, and Replaced the entries that later records overwrote.
    private (long Segments, long Void, long Records, long Replaced) _totals;

    // An incomplete write at the end of the log. A crash leaves that, and it is no damage.
    private LogFinding.Torn? _torn;
    private long? _voteTerm;

    // Whether the vote file's two copies differ, as after a crash between writing them. That is no damage either.
    private bool _voteNeedsRepair;

    private Verification(string folder, LogChecker checker)
    {
        _folder = folder;
        _checker = checker;
    }

    public bool IsSound => _damage.Count == 0;

    public (long Index, long Term) Last => (_checker.LastIndex, _checker.LastTerm);

    /// <summary>The term in the vote file; null if the file is missing or unreadable.</summary>
    public long? VoteTerm => _voteTerm;

    /// <summary>A description of the first damage and its location; null if there is none.</summary>
    public string? FirstDamage =>
        _damage.Count == 0
            ? null
            : $"{_damage[0].Finding.File} at offset {_damage[0].Finding.Offset}: "
                + $"{((LogFinding.Damaged)_damage[0].Finding).What}";

    /// <summary>Reads and checks a whole log.</summary>
    /// <exception cref="IOException">A file can't be read.</exception>
    public static Verification Of(LogLocation location)
    {
        var checker = new LogChecker();
        var verification = new Verification(location.Folder, checker);
        foreach (var step in checker.Check(location.Read()))
        {
            verification.Count(step);
        }

        verification.CheckVote();
        return verification;
    }

    /// <summary>Prints the result for people.</summary>
    public void Write(TextWriter writer)
    {
        writer.WriteLine($"log       {_folder}");
        writer.WriteLine($"segments  {_totals.Segments}");
        if (_totals.Void > 0)
        {
            writer.WriteLine(
                $"void      {_totals.Void}, from before the log was reset by a snapshot: the next start removes them"
            );
        }

        writer.WriteLine($"records   {_totals.Records}, by which {_totals.Replaced} entries were replaced");
        // A log without entries may still know the last one before it, as after a snapshot.
        var afterEntry =
            _checker.LastIndex == 0 ? "" : $" after entry {_checker.LastIndex} of term {_checker.LastTerm}";
        writer.WriteLine(
            _checker.FirstIndex == 0
                ? $"entries   none{afterEntry}"
                : $"entries   {_checker.FirstIndex} of term "
                    + $"{_checker.FirstTerm?.ToString(System.Globalization.CultureInfo.InvariantCulture) ?? "?"} "
                    + $"to {_checker.LastIndex} of term {_checker.LastTerm}"
        );
        writer.WriteLine(
            _voteTerm is { } term
                ? "vote      term "
                    + $"{term}{(_voteNeedsRepair ? "; one copy is older or unreadable: the next start fixes it" : "")}"
                : "vote      none"
        );
        if (_torn is { } torn)
        {
            writer.WriteLine(
                $"tail      torn in {torn.File} at offset {torn.Offset}: "
                    + $"what a crash left of a batch that was never reported as synced"
            );
        }

        foreach (var (finding, index, _) in _damage)
        {
            var doubt = index is { } at ? $"; the log can't be trusted from index {at} on" : "";
            writer.WriteLine(
                $"DAMAGED   {finding.File} at offset {finding.Offset}: {((LogFinding.Damaged)finding).What}{doubt}"
            );
        }

        writer.WriteLine(IsSound ? "sound" : $"damaged in {_damage.Count} {(_damage.Count == 1 ? "place" : "places")}");
    }

    public void WriteJson(Stream output)
    {
        var (hasFirst, hasLast) = (_checker.FirstIndex != 0, _checker.LastIndex != 0);
        var report = new VerificationOutput(
            IsSound,
            _folder,
            _totals.Segments,
            _totals.Void,
            _totals.Records,
            _totals.Replaced,
            hasFirst ? _checker.FirstIndex : null,
            hasFirst ? _checker.FirstTerm : null,
            hasLast ? _checker.LastIndex : null,
            hasLast ? _checker.LastTerm : null,
            _voteTerm,
            _torn is { } torn ? new TornOutput(torn.File, torn.Offset) : null,
            [.. _damage.Select(DamageOutput.Of)]
        );
        output.Write(
            JsonText.Write(json => JsonSerializer.Serialize(json, report, LogToolJson.Default.VerificationOutput))
        );
        output.WriteByte((byte)'\n');
    }

    // Adds one finding of the scan to the totals, or to the damage.
    private void Count(LogStep step)
    {
        switch (step.Finding)
        {
            case LogFinding.SegmentBegins:
                _totals.Segments++;
                break;
            case LogFinding.Void:
                _totals.Void++;
                break;
            case LogFinding.Written written:
                _totals.Records++;
                _totals.Replaced += step.Replaces?.Count ?? 0;
                // A record with a good checksum may still hold an entry that no node could apply.
                if (Malformed.FindError(written.Entry) is { } malformed)
                {
                    AddDamage(written.File, written.Offset, malformed, written.Entry.Index);
                }

                break;
            case LogFinding.Torn torn:
                _torn = torn;
                break;
            case LogFinding.Damaged:
                _damage.Add(step);
                break;
            default:
                break;
        }
    }

    /// <summary>Checks the vote file, which stores the term and the vote twice, and compares it with the log.</summary>
    private void CheckVote()
    {
        var path = Path.Combine(_folder, LogFolder.Vote);
        if (!File.Exists(path))
        {
            // A node stores its term before any entry, so only an empty log may lack the file.
            if (_totals.Records > 0)
            {
                AddDamage(LogFolder.Vote, offset: 0, "it is missing although the log has entries", index: null);
            }

            return;
        }

        using var file = LocalDisk.Instance.Open(path, DiskOpen.Read);
        var (first, second) = VoteFile.ReadCopies(file);
        if (first is null && second is null)
        {
            AddDamage(LogFolder.Vote, offset: 0, "neither copy of the term and vote can be read", index: null);
            return;
        }

        var vote = VoteFile.Newest(file, first, second);
        _voteTerm = vote.Term;
        _voteNeedsRepair = first?.Sequence != second?.Sequence;
        // Sequence counts the earlier saves of the file. Above 0 the node has been in use, so it must have had a log.
        // If other damage was found, that already explains why no segment could be read.
        if (_totals.Segments == 0 && IsSound && vote.Sequence > 0)
        {
            AddDamage(
                file: LogFolder.SegmentName(1),
                offset: 0,
                $"all segments are missing, and the vote file beside them is in term {vote.Term}",
                index: 1
            );
        }
        else if (vote.Term < _checker.LastTerm)
        {
            // A node stores a term before it accepts entries of that term, so this file is older than the log.
            AddDamage(
                LogFolder.Vote,
                offset: 0,
                $"it is in term {vote.Term}, and the log holds an entry of term {_checker.LastTerm}",
                index: null
            );
        }
    }

    /// <summary>
    /// Records damage. The index is that of the first entry that can't be trusted; null if it concerns no entry.
    /// </summary>
    private void AddDamage(string file, long offset, string what, long? index) =>
        _damage.Add(new LogStep(new LogFinding.Damaged(file, offset, what), index));
}

/// <summary>The output of <c>log verify --json</c>.</summary>
internal sealed record VerificationOutput(
    bool Sound,
    string Folder,
    long Segments,
    long Void,
    long Records,
    long Replaced,
    long? FirstIndex,
    long? FirstTerm,
    long? LastIndex,
    long? LastTerm,
    long? VoteTerm,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] TornOutput? Torn,
    DamageOutput[] Damage
);

internal sealed record TornOutput(string File, long Offset);

internal sealed record DamageOutput(string File, long Offset, long? Index, string What)
{
    public static DamageOutput Of(LogStep step) =>
        new(step.Finding.File, step.Finding.Offset, step.Index, ((LogFinding.Damaged)step.Finding).What);
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(VerificationOutput))]
internal sealed partial class LogToolJson : JsonSerializerContext;
