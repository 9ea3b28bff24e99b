using System.Security.Cryptography;

namespace RaftCluster.Node.Consensus;

/// <summary>The random numbers that a simulation must repeat: ids and jitter. Secrets never come from here.</summary>
internal static class RandomNumbers
{
    /// <summary>The numbers of the simulation that this process runs; null in a node.</summary>
    public static Random? Seeded { get; set; }

    /// <summary>Draws a number that is at least <paramref name="from"/>, and below <paramref name="to"/>.</summary>
    public static int Next(int from, int to) => Seeded?.Next(from, to) ?? RandomNumberGenerator.GetInt32(from, to);

    public static byte[] NextBytes(int count)
    {
        if (Seeded is null)
        {
            return RandomNumberGenerator.GetBytes(count);
        }

        var bytes = new byte[count];
        Seeded.NextBytes(bytes);
        return bytes;
    }
}
