using System.Globalization;

namespace RaftCluster.Node.Host;

/// <summary>
/// Makes a hexadecimal <c>DOTNET_GCHeapHardLimit</c> work in the released program, which is compiled ahead of time. Its
/// runtime silently ignores a number with the prefix <c>0x</c>, although Microsoft's documentation uses that.
/// </summary>
internal static class HeapLimit
{
    /// <summary>To be called before anything reads the heap's size.</summary>
    public static void Apply()
    {
        // A program without support for dynamic code was compiled ahead of time. Others read the variable correctly.
        if (
            ReadPrefixed(Environment.GetEnvironmentVariable("DOTNET_GCHeapHardLimit")) is { } bytes
            && !System.Runtime.CompilerServices.RuntimeFeature.IsDynamicCodeSupported
        )
        {
            AppContext.SetData("GCHeapHardLimit", bytes);
            GC.RefreshMemoryLimit();
        }
    }

    /// <summary>The bytes of a hexadecimal number with <c>0x</c>; null for any other text, and for zero.</summary>
    internal static ulong? ReadPrefixed(string? text) =>
        text?.Trim() is ['0', 'x' or 'X', .. var digits]
        && ulong.TryParse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var bytes)
        && bytes > 0
            ? bytes
            : null;
}
