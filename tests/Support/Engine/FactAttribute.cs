using System.Runtime.CompilerServices;

namespace RaftCluster.Tests;

/// <summary>
/// A test that ends. Every <c>[Fact]</c> of this project is this one: who hangs fails, and the others still run.
/// </summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class FactAttribute : Xunit.FactAttribute
{
    /// <summary>
    /// Many times what the longest test takes on a slow machine, in milliseconds: only a fault reaches it.
    /// </summary>
    public const int Limit = 20 * 60 * 1000;

    public FactAttribute([CallerFilePath] string? sourceFilePath = null, [CallerLineNumber] int sourceLineNumber = -1)
        : base(sourceFilePath, sourceLineNumber) => Timeout = Limit;
}

/// <summary>The same with data: the limit is for each row.</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class TheoryAttribute : Xunit.TheoryAttribute
{
    public TheoryAttribute([CallerFilePath] string? sourceFilePath = null, [CallerLineNumber] int sourceLineNumber = -1)
        : base(sourceFilePath, sourceLineNumber) => Timeout = FactAttribute.Limit;
}
