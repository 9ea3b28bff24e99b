using System.Buffers;
using System.Globalization;
using System.Text.Unicode;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Changes;

/// <summary>Writes the lines of a Server-Sent Event that precede its data, for an event of the change feed.</summary>
internal static class EventPrefix
{
    /// <summary>The buffer size in bytes, which is enough for the id line, the event line and "data: ".</summary>
    private const int MaxLength = 96;

    /// <summary>Writes what comes before the data.</summary>
    /// <param name="revision">The event's id; 0 for an event from which a reader can't resume.</param>
    /// <param name="cursorSuffix">
    /// Follows the revision in the id, and identifies the cluster's history. A restore starts a new history that reuses
    /// revisions, and a reader must not resume there with an old id.
    /// </param>
    public static void Write(IBufferWriter<byte> output, long revision, string cursorSuffix)
    {
        var buffer = output.GetSpan(MaxLength);
        var written = 0;
        var fits =
            revision == 0
                ? Utf8.TryWrite(buffer, $"event: change\ndata: ", out written)
                : Utf8.TryWrite(
                    buffer,
                    CultureInfo.InvariantCulture,
                    $"id: {revision}{cursorSuffix}\nevent: change\ndata: ",
                    out written
                );
        Expect.That(fits, "a number fits into its buffer");
        output.Advance(written);
    }
}
