using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Api;

/// <summary>
/// Converts a parsed condition into the form that is proposed, once its table's definition is known.
/// </summary>
/// <param name="bound">The form that is proposed.</param>
/// <returns>The error; null if it is valid for this table.</returns>
internal delegate ValidationError? Binding<T>(Table table, out T bound);

/// <summary>Bindings that need no table.</summary>
internal static class Binding
{
    public static Binding<T> Always<T>(T value) =>
        (Table _, out T bound) =>
        {
            bound = value;
            return null;
        };
}
