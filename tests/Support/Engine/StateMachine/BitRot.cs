namespace RaftCluster.Tests.StateMachine;

/// <summary>Flips bits in files, also under a process that has them open.</summary>
internal static class BitRot
{
    public static void Flip(string path, long offset)
    {
        using var file = File.OpenHandle(path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
        Span<byte> one = stackalloc byte[1];
        RandomAccess.Read(file, one, offset);
        one[0] ^= 1;
        RandomAccess.Write(file, one, offset);
    }

    /// <summary>Flips a bit of a store's largest table file, at a share of its length, and returns its name.</summary>
    public static string FlipRows(string store, double share)
    {
        var table = new DirectoryInfo(store).GetFiles("*.sst").MaxBy(file => file.Length)!;
        Flip(table.FullName, (long)(table.Length * share));
        return table.Name;
    }
}
