using System.Buffers.Binary;
using System.Text;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Snapshots;

/// <summary>Whether a node can be trusted to have what it acknowledged.</summary>
internal enum RebuildPhase : byte
{
    /// <summary>The node has lost nothing.</summary>
    None = 0,

    /// <summary>Damage was found; its log is to be set aside.</summary>
    Clearing = 1,

    /// <summary>It has discarded its data, and has not caught up with the others yet.</summary>
    CatchingUp = 2,

    /// <summary>
    /// Its rows turned out damaged while it ran, and it stopped: the next start begins to rebuild it.
    /// </summary>
    DamageRecorded = 3,

    /// <summary>
    /// Its folder was empty, and there are other nodes. It is either new, or has lost its disk and all that it
    /// acknowledged. Only the other nodes' data can show which.
    /// </summary>
    New = 4,

    /// <summary>
    /// Its log was not there when it started, and it has not caught up since. Its rows are as they were. When the log
    /// is there again, as on a disk that was not mounted, nothing was lost.
    /// </summary>
    WithoutLog = 5,
}

/// <summary>
/// The small file that names the folder with the rows. It is replaced atomically, so that a snapshot replaces the rows
/// in one step.
/// </summary>
/// <param name="Folder">The folder's name, in the data folder.</param>
/// <param name="Index">
/// If these rows came as a snapshot, the index of its last entry; otherwise 0. The log must continue after it.
/// </param>
/// <param name="Term">That entry's term.</param>
/// <param name="Phase">Whether the node is being rebuilt from the others.</param>
/// <param name="Reason">Why; empty when it is not.</param>
internal sealed record StorePointer(string Folder, long Index, long Term, RebuildPhase Phase, string Reason)
{
    public const string FileName = "store.current";

    private const int Version = 1;
    private const int MaxReasonLength = 1000;

    // The file's layout: magic (8 bytes), version (4), phase (1), index (8), term (8), the folder's length (1) and
    // name, the reason's length (4) and text, checksum (8).
    private const int VersionOffset = 8;
    private const int PhaseOffset = VersionOffset + sizeof(int);
    private const int ChecksumLength = sizeof(ulong);
    private const int LengthWithoutTexts = PhaseOffset + 1 + 8 + 8 + 1 + 4 + ChecksumLength;

    /// <summary>Whether the node's data was damaged or lost, and is not replaced yet.</summary>
    public bool IsRebuilding => Phase is not (RebuildPhase.None or RebuildPhase.New);

    /// <summary>Whether the log in use is the one in which the node has stored all that it acknowledged.</summary>
    public bool HasOwnLog => Phase is RebuildPhase.None or RebuildPhase.DamageRecorded;

    /// <summary>Whether the <see cref="SyncMarker"/> describes the log in use, and not one that was lost.</summary>
    public bool UsesSyncMarker => HasOwnLog || Phase == RebuildPhase.New;

    /// <summary>Whether the node has set its rows and log aside, and no other node has replaced them yet.</summary>
    public bool HasAside => Phase is RebuildPhase.Clearing or RebuildPhase.CatchingUp;

    /// <summary>The pointer of a new node, whose rows did not begin with a snapshot.</summary>
    public static StorePointer First { get; } = new("store", Index: 0, Term: 0, RebuildPhase.None, Reason: "");

    private static ReadOnlySpan<byte> Magic => "RAFTROWS"u8;

    /// <summary>
    /// Installing a snapshot replaces this pointer, and then resets the log. This tells whether a crash came in
    /// between: the log ends before the snapshot, or has another entry at its index.
    /// </summary>
    public bool IsLogBehind(IRaftLog log) =>
        Index > 0 && (log.LastIndex < Index || (log.TermAt(Index) is { } other && other != Term));

    /// <summary>Reads the pointer of a data folder; <see cref="First"/> when it has none.</summary>
    /// <exception cref="LogDamageException">It is damaged.</exception>
    /// <exception cref="DiskException">The disk failed.</exception>
    public static StorePointer Read(IDisk disk, string data)
    {
        var path = Path.Combine(data, FileName);
        return SmallFile.Read(disk, path) is not { } bytes
            ? First
            : Decode(bytes)
                ?? throw new LogDamageException(
                    path,
                    0,
                    index: null,
                    "it does not name the directory of the current store"
                );
    }

    /// <summary>Replaces the pointer of a data folder, durably.</summary>
    /// <exception cref="DiskException">The disk failed. The file may have the old or the new pointer.</exception>
    public void Write(IDisk disk, string data) => SmallFile.Replace(disk, Path.Combine(data, FileName), Encode());

    /// <summary>Writes the file again if it does not have this pointer, and returns whether it did.</summary>
    public bool Restore(IDisk disk, string data) =>
        (this != First || disk.List(data).Contains(FileName))
        && SmallFile.Restore(disk, Path.Combine(data, FileName), Encode());

    public byte[] Encode()
    {
        var folder = Encoding.UTF8.GetBytes(Folder);
        var reason = Encoding.UTF8.GetBytes(Reason.Length > MaxReasonLength ? Reason[..MaxReasonLength] : Reason);
        var bytes = new byte[LengthWithoutTexts + folder.Length + reason.Length];
        var writer = new SpanWriter(bytes);
        writer.Bytes(Magic);
        writer.U32(Version);
        writer.U8((byte)Phase);
        writer.I64(Index);
        writer.I64(Term);
        writer.ShortBytes(folder);
        writer.LongBytes(reason);
        SmallFile.WriteChecksum(bytes);
        return bytes;
    }

    /// <summary>Parses the file; null if the bytes are damaged.</summary>
    public static StorePointer? Decode(ReadOnlySpan<byte> bytes)
    {
        if (
            bytes.Length < LengthWithoutTexts
            || !bytes[..VersionOffset].SequenceEqual(Magic)
            || !SmallFile.HasValidChecksum(bytes)
            || BinaryPrimitives.ReadInt32LittleEndian(bytes[VersionOffset..]) != Version
        )
        {
            return null;
        }

        var reader = SpanReader.OfUntrusted(bytes[PhaseOffset..^ChecksumLength]);
        var phase = (RebuildPhase)reader.U8();
        var index = reader.I64();
        var term = reader.I64();
        var folder = reader.ShortText();
        var reason = Encoding.UTF8.GetString(reader.LongSlice());
        return new StorePointer(folder, index, term, phase, reason);
    }
}
