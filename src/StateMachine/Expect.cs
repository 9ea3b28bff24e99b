using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;

namespace RaftCluster.StateMachine;

/// <summary>
/// Asserts, in production too, a rule whose violation damages no shared state, as in encoders, decoders and reads. A
/// failure is an ordinary exception, and costs only the work that has met it: a request, or one subscription or link.
/// Applying an entry can't fail alone, so there it ends the node, like an <see cref="Invariant"/>.
/// </summary>
public static class Expect
{
    /// <summary>Throws when <paramref name="condition"/> is false.</summary>
    /// <param name="because">The rule, in a few words. Reports show it, so it must quote no key or value.</param>
    /// <exception cref="ExpectationException">The condition is false.</exception>
    public static void That([DoesNotReturnIf(false)] bool condition, string because)
    {
        if (!condition)
        {
            Fail(because);
        }
    }

    /// <summary>The exception for a case that a switch lacks. It omits the content, which may be a user's.</summary>
    public static ExpectationException Unhandled(object? value) =>
        new($"unhandled case {value?.GetType().Name ?? "null"}{(value is Enum ? $".{value}" : "")}");

    [DoesNotReturn, StackTraceHidden]
    private static void Fail(string because) => throw new ExpectationException(because);
}

public sealed class ExpectationException(string because) : Exception($"internal check failed: {because}");
