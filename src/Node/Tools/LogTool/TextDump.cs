using RaftCluster.Node.Consensus.Log;

namespace RaftCluster.Node.Tools.LogTool;

internal sealed class TextDump(TextWriter writer) : IDump
{
    private bool _hasPrintedHeadings;

    /// <summary>
    /// Prints one line for what was found at one offset of a log file. <paramref name="malformed"/> says why a command
    /// entry can't be decoded, and is null if it can.
    /// </summary>
    public void Print(LogStep step, string? malformed)
    {
        var finding = step.Finding;
        var what = finding switch
        {
            LogFinding.Void gone => $"void: the log is reset in {gone.Since}, and the next start removes this segment",
            LogFinding.SegmentBegins { IsReset: true } begins =>
                $"the log is reset by a snapshot, after index {begins.BaseIndex} of term {begins.BaseTerm}",
            LogFinding.SegmentBegins begins =>
                $"a segment begins, after index {begins.BaseIndex} of term {begins.BaseTerm}",
            LogFinding.Written written => FormatEntry(written.Entry, malformed) + FormatReplaced(step.Replaces),
            LogFinding.Marked => "mark: everything before is synced",
            LogFinding.Torn => "torn tail: never reported as synced",
            LogFinding.Damaged damaged =>
                $"DAMAGED: {damaged.What}; the log can't be trusted from index {step.Index} on",
            _ => throw new System.Diagnostics.UnreachableException(),
        };
        if (!_hasPrintedHeadings)
        {
            writer.WriteLine("file                     offset       index  term  kind             length  holds");
        }

        _hasPrintedHeadings = true;
        writer.WriteLine($"{finding.File, -20} {finding.Offset, 10}  {what}");
    }

    private static string FormatEntry(LogEntry entry, string? malformed)
    {
        var content = entry.Kind switch
        {
            LogEntryKind.Command when !entry.Payload.IsEmpty => malformed ?? EntryText.Of(entry.Payload.Span),
            _ => "",
        };
        var kindName = Kinds.Name(entry.Kind);
        return $"{entry.Index, 10}  {entry.Term, 4}  {kindName, -13}  {entry.Payload.Length, 8}  {content}".TrimEnd();
    }

    /// <summary>Names the earlier entries that an entry overwrote, as a new leader's may; empty for none.</summary>
    private static string FormatReplaced(Replaced? replaced) =>
        replaced switch
        {
            null => "",
            { Count: 1 } one => $"  [replaces {one.First} of term {one.FirstTerm}]",
            { } many => $"  [replaces {many.First} to {many.Last} of terms {many.FirstTerm} to {many.LastTerm}]",
        };
}
