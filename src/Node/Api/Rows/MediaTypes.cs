using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>What a value's media type may be, whatever way it comes: it goes out again as a header.</summary>
internal static class MediaTypes
{
    /// <summary>What is wrong with one; null when nothing is.</summary>
    public static string? Check(string type) =>
        Encoding.UTF8.GetByteCount(type) > FieldLimits.MaximumContentTypeLength ? $"has more than {FieldLimits.MaximumContentTypeLength} bytes"
        : type.Length == 0 || type.AsSpan().ContainsAnyExceptInRange(' ', '~') ? "is empty, or has other characters than those of printable ASCII"
        : null;
}
