using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// A high-water mark: how far a replica has written. Other nodes remember it, so a folder that is behind a mark which
/// it once reported knows that it was rolled back.
/// </summary>
/// <remarks>
/// For example, n1 reports position 500 to n2, and is then restarted from a disk snapshot whose log ends at 400. The
/// next frame from n2 carries the mark with 500, so n1 learns that it has lost writes.
/// </remarks>
/// <param name="Disk">The id of the replica's disk.</param>
/// <param name="Run">
/// The id of the run. Each opening of the folder starts a run, and later runs have higher ids.
/// </param>
/// <param name="Position">The last entry of its log that changed rows in that run; 0 for none.</param>
internal readonly record struct FolderMark(ulong Disk, ulong Run, long Position)
{
    public const int Length = 3 * sizeof(long);

    public static FolderMark Read(ref SpanReader reader) => new(reader.U64(), reader.U64(), reader.I64());

    public void Write(BinaryWriter writer)
    {
        writer.Write(Disk);
        writer.Write(Run);
        writer.Write(Position);
    }
}
