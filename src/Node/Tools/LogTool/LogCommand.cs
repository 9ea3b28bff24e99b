using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Tools.LogTool;

/// <summary>
/// <c>raftcluster-node log</c>: reads a log as it is on disk, without starting a node, and changes nothing.
/// </summary>
internal static class LogCommand
{
    private const int BufferBytes = 1 << 16;

    private const int RecordsPerClosedCheck = 256;

    /// <summary>Runs the command.</summary>
    /// <param name="isClosed">Returns whether the reader of the output has closed it.</param>
    public static int Run(ReadOnlySpan<string> words, Stream output, TextWriter error, Func<bool> isClosed)
    {
        using var buffered = new BufferedStream(output, BufferBytes);
        if (LogRequest.Read(words, out var problem) is not { } request)
        {
            // No request and no error means that the user asked for help.
            if (problem is null)
            {
                using var help = Text(buffered);
                help.WriteLine(LogRequest.Help);
                return ExitCode.Ok;
            }

            error.WriteLine($"raftcluster-node: {problem}; see 'raftcluster-node log --help'");
            return ExitCode.Usage;
        }

        if (LogLocation.Find(request.Folder, out problem) is not { } location)
        {
            error.WriteLine($"raftcluster-node: {problem}");
            return ExitCode.DataFolder;
        }

        if (location.LockHolder is { } user)
        {
            error.WriteLine(
                $"raftcluster-node: {user} is using this directory: what it writes meanwhile may be missing, and its "
                    + "last batch may look torn"
            );
        }

        try
        {
            return request.Verb == LogVerb.Dump
                ? Dump(request, location, buffered, isClosed)
                : Verify(request, location, buffered);
        }
        catch (DiskException failed)
        {
            error.WriteLine($"raftcluster-node: {failed.Message}");
            return ExitCode.Disk;
        }
    }

    private static int Dump(LogRequest request, LogLocation location, Stream output, Func<bool> isClosed)
    {
        using var text = Text(output);
        using var json = new JsonDump(output);
        IDump dump = request.Json ? json : new TextDump(text);

        // The exit code covers the complete log, including the records that are not printed.
        var isSound = true;
        var printed = 0;
        foreach (var step in new LogChecker().Check(location.Read()))
        {
            // A record may be intact on disk, and still hold an entry that can't be decoded.
            var malformed = step.Finding is LogFinding.Written written ? Malformed.FindError(written.Entry) : null;
            isSound &= malformed is null && step.Finding is not LogFinding.Damaged;
            if (!IsSelected(request, step))
            {
                continue;
            }

            dump.Print(step, malformed);
            if (++printed % RecordsPerClosedCheck == 0)
            {
                text.Flush();
                // The reader has seen enough, as with "| head".
                if (isClosed())
                {
                    return ExitCode.Ok;
                }
            }
        }

        return isSound ? ExitCode.Ok : ExitCode.Corrupt;
    }

    private static int Verify(LogRequest request, LogLocation location, Stream output)
    {
        var verification = Verification.Of(location);
        if (request.Json)
        {
            verification.WriteJson(output);
        }
        else
        {
            using var text = Text(output);
            verification.Write(text);
        }

        return verification.IsSound ? ExitCode.Ok : ExitCode.Corrupt;
    }

    /// <summary>
    /// Whether a finding is printed: damage always, an entry if its index is in the requested range, and the rest (such
    /// as the start of a segment) only if no range was requested.
    /// </summary>
    private static bool IsSelected(LogRequest request, LogStep step) =>
        step.Finding switch
        {
            LogFinding.Damaged => true,
            LogFinding.Written written => written.Entry.Index >= request.From && written.Entry.Index <= request.To,
            _ => !request.IsPartial,
        };

    private static StreamWriter Text(Stream output) => new(output, leaveOpen: true);
}
