using System.Globalization;

namespace RaftCluster.Tests;

/// <summary>The seeds that a simulation runs. Two environment variables can choose other ones.</summary>
internal static class SeedRange
{
    public const string FirstVariable = "RAFT_SIMULATION_SEED";
    public const string CountVariable = "RAFT_SIMULATION_RUNS";

    /// <summary>The maximum of both variables, so that the last seed fits into an <see cref="int"/>.</summary>
    private const int Maximum = 1_000_000_000;

    public static int First => Read(FirstVariable, minimum: 0) ?? 1;

    /// <summary>The number of seeds; null for the test's usual number.</summary>
    public static int? Count => Read(CountVariable, minimum: 1);

    /// <summary>How often a site restarts alone in the simulation of restarts.</summary>
    public static int Restarts => Read("RAFT_SIMULATION_RESTARTS", minimum: 1) ?? 20;

    private static int? Read(string variable, int minimum)
    {
        var text = Environment.GetEnvironmentVariable(variable);
        if (string.IsNullOrEmpty(text))
        {
            return null;
        }

        var isNumber = int.TryParse(text, CultureInfo.InvariantCulture, out var number);
        Assert.True(
            isNumber && number >= minimum && number <= Maximum,
            $"{variable} must be a number from {minimum} to {Maximum}, but is '{text}'"
        );
        return number;
    }
}
