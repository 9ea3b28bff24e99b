using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;

namespace RaftCluster.StateMachine;

/// <summary>
/// Asserts, in production too, a rule of the state that the whole node shares: consensus, the log and the stores. A
/// failure ends the node where it is thrown, before any handler runs. All other checks use <see cref="Expect"/>.
/// </summary>
public static class Invariant
{
    /// <summary>Throws when <paramref name="condition"/> is false.</summary>
    /// <param name="because">Why it must, in a few words: the message of the failure.</param>
    /// <exception cref="InvariantException">The condition is false.</exception>
    public static void Holds([DoesNotReturnIf(false)] bool condition, string because)
    {
        if (!condition)
        {
            Fail(because);
        }
    }

    [DoesNotReturn, StackTraceHidden]
    private static void Fail(string because) => throw new InvariantException(because);
}

public sealed class InvariantException(string because) : Exception($"internal invariant violated: {because}");
