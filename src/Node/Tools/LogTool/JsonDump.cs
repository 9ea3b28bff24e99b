using System.Globalization;
using System.IO.Hashing;
using System.Text.Encodings.Web;
using System.Text.Json;
using RaftCluster.Node.Consensus.Log;

namespace RaftCluster.Node.Tools.LogTool;

/// <summary>
/// Prints a log as JSON, one object for each line. Values are left out; the payload's hash (XXH3, 128 bits)
/// distinguishes entries.
/// </summary>
internal sealed class JsonDump : IDump, IDisposable
{
    private readonly Stream _output;
    private readonly Utf8JsonWriter _json;

    public JsonDump(Stream output)
    {
        _output = output;
        _json = new Utf8JsonWriter(
            output,
            new JsonWriterOptions { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping }
        );
    }

    /// <summary>Prints one finding in the log as a line.</summary>
    /// <param name="malformed">Why a command entry can't be decoded; null when it can.</param>
    public void Print(LogStep step, string? malformed)
    {
        _json.WriteStartObject();
        _json.WriteString(
            "record",
            step.Finding switch
            {
                // A segment that is obsolete, because the log was reset in a later one.
                LogFinding.Void => "void",
                LogFinding.SegmentBegins => "segment",
                LogFinding.Written => "entry",
                // A marker that everything before it was synced.
                LogFinding.Marked => "mark",
                // What a crash has left of an unfinished write.
                LogFinding.Torn => "torn",
                _ => "damage",
            }
        );
        _json.WriteString("file", step.Finding.File);
        _json.WriteNumber("offset", step.Finding.Offset);
        if (step.Index is { } index)
        {
            _json.WriteNumber("index", index);
        }

        switch (step.Finding)
        {
            case LogFinding.Void obsolete:
                _json.WriteString("since", obsolete.Since);
                break;
            case LogFinding.SegmentBegins begins:
                _json.WriteNumber("sequence", begins.Sequence);
                _json.WriteNumber("baseIndex", begins.BaseIndex);
                _json.WriteBoolean("beginsAnew", begins.IsReset);
                _json.WriteNumber("baseTerm", begins.BaseTerm);
                break;
            case LogFinding.Written written:
                Write(written, step.Replaces, malformed);
                break;
            case LogFinding.Damaged damaged:
                _json.WriteString("what", damaged.What);
                break;
            default:
                break;
        }

        _json.WriteEndObject();
        _json.Flush();
        _json.Reset();
        _output.WriteByte((byte)'\n');
    }

    public void Dispose() => _json.Dispose();

    private void Write(LogFinding.Written written, Replaced? replaces, string? malformed)
    {
        var entry = written.Entry;
        _json.WriteNumber("term", entry.Term);
        _json.WriteNumber("previousTerm", written.PreviousTerm);
        _json.WriteString("kind", Kinds.Name(entry.Kind));
        _json.WriteNumber("length", entry.Payload.Length);
        // The offset up to which the file was on disk when this entry was written.
        _json.WriteNumber("synced", written.Synced);
        _json.WriteString(
            "payloadHash",
            XxHash128.HashToUInt128(entry.Payload.Span).ToString("x32", CultureInfo.InvariantCulture)
        );
        if (malformed is not null)
        {
            _json.WriteString("malformed", malformed);
        }
        else if (entry.Kind == LogEntryKind.Command && !entry.Payload.IsEmpty)
        {
            EntryText.Write(_json, entry.Payload.Span);
        }

        if (replaces is { } obsolete)
        {
            _json.WriteStartObject("replaces");
            _json.WriteNumber("first", obsolete.First);
            _json.WriteNumber("last", obsolete.Last);
            _json.WriteNumber("firstTerm", obsolete.FirstTerm);
            _json.WriteNumber("lastTerm", obsolete.LastTerm);
            _json.WriteEndObject();
        }
    }
}
