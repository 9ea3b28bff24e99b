using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Validates the media type of a value from any protocol. It must be safe to send back as a header.</summary>
internal static class MediaTypes
{
    /// <summary>Returns an error message, or null if the type is valid.</summary>
    public static string? Check(string type)
    {
        if (Encoding.UTF8.GetByteCount(type) > FieldLimits.MaximumContentTypeLength)
        {
            return $"has more than {FieldLimits.MaximumContentTypeLength} bytes";
        }

        if (type.Length == 0 || type.AsSpan().ContainsAnyExceptInRange(' ', '~'))
        {
            return "is empty, or has characters that are not printable ASCII";
        }

        return null;
    }
}
