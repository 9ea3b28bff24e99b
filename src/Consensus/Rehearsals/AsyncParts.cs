using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace RaftCluster.Node.Consensus.Rehearsals;

/// <summary>
/// Has the runtime compile what async methods need of the framework to begin, to wait and to go on. That is made anew for each
/// such method, and not compiled ahead, nor before the method first runs, or first waits.
/// </summary>
[RequiresDynamicCode("It is for a runtime that compiles.")]
[RequiresUnreferencedCode("It is for a runtime that compiles.")]
internal static class AsyncParts
{
    private const BindingFlags All =
        BindingFlags.Instance | BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    /// <summary>Compiles it for all async methods of a type, or for the one that the type was made of.</summary>
    /// <param name="type">The type. Methods with type parameters are left out.</param>
    /// <returns>How many methods of the framework.</returns>
    public static int CompileFor(Type type) => CompileForMethod(type) + type.GetNestedTypes(BindingFlags.NonPublic).Sum(CompileForMethod);

    /// <summary>Compiles it for one async method.</summary>
    /// <param name="machine">The type that the compiler made of the method.</param>
    /// <returns>How many methods of the framework; 0 for another type.</returns>
    public static int CompileForMethod(Type machine)
    {
        var fields = machine.GetFields(All);
        if (!typeof(IAsyncStateMachine).IsAssignableFrom(machine) || machine.ContainsGenericParameters
            || Array.Find(fields, field => field.Name.EndsWith("t__builder", StringComparison.Ordinal)) is not { FieldType: var builder })
        {
            return 0;
        }

        var compiled = 0;
        foreach (var method in builder.GetMethods(BindingFlags.Instance | BindingFlags.Public))
        {
            switch (method.Name)
            {
                case "Start":
                    compiled += Compile(method.MakeGenericMethod(machine), [.. builder.GenericTypeArguments, machine]);
                    break;
                case "AwaitUnsafeOnCompleted":
                    foreach (var awaiter in fields.Select(field => field.FieldType).Where(IsAwaiter).Distinct())
                    {
                        compiled += Compile(method.MakeGenericMethod(awaiter, machine), [.. builder.GenericTypeArguments, awaiter, machine]);
                    }

                    break;
            }
        }

        return compiled + (Box(builder, machine) is { } box ? CompileOwn(box) : 0);

        static bool IsAwaiter(Type type) => type.IsValueType && typeof(ICriticalNotifyCompletion).IsAssignableFrom(type);
    }

    /// <summary>What the framework keeps a state machine in while it waits; null where that has another name than now, or another builder.</summary>
    private static Type? Box(Type builder, Type machine)
    {
        if (builder.Namespace != typeof(AsyncTaskMethodBuilder).Namespace || builder.Name.StartsWith("Pooling", StringComparison.Ordinal))
        {
            return null;
        }

        var result = builder.IsGenericType ? builder.GenericTypeArguments[0] : Type.GetType("System.Threading.Tasks.VoidTaskResult");
        return result is null
            ? null
            : typeof(AsyncTaskMethodBuilder<>).GetNestedType("AsyncStateMachineBox`1", BindingFlags.NonPublic)?.MakeGenericType(result, machine);
    }

    private static int CompileOwn(Type type) => type.GetMethods(All).Concat<MethodBase>(type.GetConstructors(All))
        .Where(method => method is { IsAbstract: false, ContainsGenericParameters: false })
        .Sum(method => Compile(method, type.GenericTypeArguments));

    [SuppressMessage("Design", "CA1031", Justification = "What can't be compiled now is compiled when it is called, as ever.")]
    private static int Compile(MethodBase method, Type[] arguments)
    {
        try
        {
            RuntimeHelpers.PrepareMethod(method.MethodHandle, Array.ConvertAll(arguments, argument => argument.TypeHandle));
            return 1;
        }
        catch (Exception)
        {
            return 0;
        }
    }
}
