using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;

namespace RaftCluster.StateMachine;

/// <summary>
/// Assertions that are checked in production too. A failed one means that the code is broken, and the process must end.
/// </summary>
public static class Invariant
{
    // How many scopes of Tolerate this thread is in.
    [ThreadStatic]
    private static int _tolerances;

    /// <summary>Whether this thread is within <see cref="Tolerate"/>.</summary>
    public static bool IsTolerated => _tolerances > 0;

    /// <summary>
    /// Lets this thread catch an <see cref="InvariantException"/> until the result is disposed, for parsing bytes that
    /// may be damaged or forged. Outside such a scope, a node exits as soon as one is thrown, before any handler runs.
    /// </summary>
    public static Tolerance Tolerate() => new(_tolerances++);

    /// <summary>Throws when <paramref name="condition"/> is false.</summary>
    /// <param name="condition">What must be true here.</param>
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

    /// <summary>The scope that <see cref="Tolerate"/> opens. It can't span an await.</summary>
    public readonly ref struct Tolerance(int before)
    {
        /// <summary>Ends the scope.</summary>
        public void Dispose() => _tolerances = before;
    }
}

/// <summary>An invariant is broken, and the process must stop.</summary>
/// <param name="because">The invariant that does not hold.</param>
public sealed class InvariantException(string because) : Exception($"invariant broken: {because}");
