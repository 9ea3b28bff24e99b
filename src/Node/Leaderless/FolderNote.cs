namespace RaftCluster.Node.Leaderless;

/// <summary>The history in which a folder has run, and the facts that it had then.</summary>
/// <param name="History">The id of the history.</param>
/// <param name="Facts">The facts.</param>
/// <param name="IsExact">
/// Whether 0.4.0 or later wrote it. After a recovery, 0.3.0 may go on naming the former history for ever, beside the
/// configurations of the new one. So its folder may have run in any later history too.
/// </param>
internal sealed record FolderNote(ulong History, CopyFacts Facts, bool IsExact)
{
    /// <summary>Reads the note of a folder for the node <paramref name="self"/>; null when it has none.</summary>
    public static FolderNote? Of(LocalCopy copy, string self)
    {
        if (copy.Facts is not { } note)
        {
            return null;
        }

        // Older versions end the facts before the loss.
        var encoded = note.AsSpan(sizeof(ulong));
        var facts = CopyFacts.Read(encoded, self);
        return new FolderNote(BitConverter.ToUInt64(note), facts, IsExact: encoded.Length >= facts.Encode().Length);
    }
}
