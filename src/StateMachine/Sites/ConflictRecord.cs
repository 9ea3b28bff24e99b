using System.Globalization;
using System.Runtime.InteropServices;
using System.Text.Json;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// A row of <see cref="SystemTables.Conflicts"/>: that a row has several versions, or one of them that lost.
/// <code>
/// {"key64":"…","state":"open"}
/// {"key64":"…","state":"lost","noted":1700000000000001,"time":1700000000000000,"site":"0011223344556677","value":{…}}
/// </code>
/// A delete that lost has no value. <c>noted</c> is the time of the entry that had it lose.
/// </summary>
public static class ConflictRecord
{
    /// <summary>Says that the versions of a row stand side by side.</summary>
    public static byte[] Open(ReadOnlyMemory<byte> key) => Write(key, "open", lost: null, noted: 0);

    /// <summary>Keeps a version that lost.</summary>
    public static byte[] Lost(ReadOnlyMemory<byte> key, RowVersion lost, long noted) => Write(key, "lost", lost, noted);

    /// <summary>Reads one: the row's key, and the version that lost. An open conflict has no version here.</summary>
    public static SharedRecord Read(ReadOnlyMemory<byte> stored)
    {
        using var json = JsonDocument.Parse(stored, new JsonDocumentOptions { MaxDepth = int.MaxValue });
        var root = json.RootElement;
        var key = root.GetProperty("key64").GetBytesFromBase64();
        if (!root.TryGetProperty("time", out var time))
        {
            return new SharedRecord(key, RowVersions.None);
        }

        var stamp = Stamp.At(time.GetInt64(), ulong.Parse(root.GetProperty("site").GetString()!, NumberStyles.AllowHexSpecifier, NumberFormatInfo.InvariantInfo));
        var content = root.TryGetProperty("value", out var value) ? JsonMarshal.GetRawUtf8Value(value).ToArray() : null;
        return new SharedRecord(key, RowVersions.Of(Seen.Nothing, [new RowVersion(stamp, IsDelete: content is null, content)]));
    }

    private static byte[] Write(ReadOnlyMemory<byte> key, string state, RowVersion? lost, long noted)
    {
        var json = new RowJson();
        json.Begin('{');
        json.Member("key64", Convert.ToBase64String(key.Span));
        json.Member("state", state);
        if (lost is not null)
        {
            json.Member("noted", noted);
            json.Member("time", lost.Stamp.Time);
            json.Member("site", lost.Stamp.Origin.ToString("x16", NumberFormatInfo.InvariantInfo));
            if (!lost.IsDelete)
            {
                json.Raw("value", lost.Content.Span);
            }
        }

        json.End('}');
        return json.ToArray();
    }
}
