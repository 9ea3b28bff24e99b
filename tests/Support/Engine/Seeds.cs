using System.Globalization;
using CsCheck;

namespace RaftCluster.Tests;

/// <summary>Gives a property the same samples in every run. <c>RAFT_TEST_SEED</c>, a number, chooses others.</summary>
internal static class Seeds
{
    public static readonly ulong Seed = ulong.Parse(
        Environment.GetEnvironmentVariable("RAFT_TEST_SEED") is { Length: > 0 } stated ? stated : "1",
        CultureInfo.InvariantCulture
    );

    /// <summary>
    /// Draws all samples from one seeded sequence. CsCheck's own seed fixes only the first sample, and has no effect
    /// here.
    /// </summary>
    public static Gen<T> Seeded<T>(this Gen<T> samples)
    {
        // Several threads would draw in any order, and take the processors from the clusters of other tests.
        Check.Threads = 1;
        return new SeededGen<T>(samples, new PCG(1, Seed));
    }

    private sealed class SeededGen<T>(Gen<T> samples, PCG sequence) : Gen<T>
    {
        public override T Generate(PCG pcg, Size? min, out Size size) => samples.Generate(sequence, min, out size);
    }
}
