// Finds valid Lua that Debian's gopher-lua or version 1.1.1 compiles wrongly. Most of these mistakes raise no error:
// they overwrite another variable.
//
//	gopher FILE...
package main

import (
	"fmt"
	"os"
	"reflect"

	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"
)

// last returns the operand of "a and b or c" that is evaluated last.
func last(expr ast.Expr) ast.Expr {
	if logical, ok := expr.(*ast.LogicalOpExpr); ok {
		return last(logical.Rhs)
	}
	return expr
}

func is[T any](expr ast.Expr) bool {
	_, ok := expr.(T)
	return ok
}

func mentions(expr ast.Expr, name string) bool {
	found := false
	walk(reflect.ValueOf(expr), "", func(node any, _ string) {
		variable, ok := node.(*ast.IdentExpr)
		found = found || ok && variable.Value == name
	})
	return found
}

// storesOperand reports whether the target of an assignment may receive an operand of expr other than itself.
func storesOperand(expr ast.Expr, target string) bool {
	switch e := expr.(type) {
	case *ast.LogicalOpExpr:
		return storesOperand(e.Lhs, target) || storesOperand(e.Rhs, target)
	case *ast.IdentExpr:
		return e.Value != target
	}
	return !is[*ast.RelationalOpExpr](expr)
}

// readsOverwritten finds "x = a and b or x", which stores a in x before it reads x.
func readsOverwritten(expr ast.Expr, target string) bool {
	outer, ok := expr.(*ast.LogicalOpExpr)
	if !ok {
		return false
	}
	for inner, ok := outer.Lhs.(*ast.LogicalOpExpr); ok; inner, ok = inner.Rhs.(*ast.LogicalOpExpr) {
		if inner.Operator != outer.Operator && storesOperand(inner.Lhs, target) && mentions(outer.Rhs, target) {
			return true
		}
	}
	return readsOverwritten(outer.Lhs, target) || readsOverwritten(outer.Rhs, target)
}

func assignmentFault(stmt *ast.AssignStmt, lastParameter string) string {
	hasVariable, copiesToField := false, false
	for i, target := range stmt.Lhs {
		variable, isVariable := target.(*ast.IdentExpr)
		hasVariable = hasVariable || isVariable
		if i >= len(stmt.Rhs) {
			continue
		}
		for _, later := range stmt.Rhs[i+1:] {
			if isVariable && mentions(later, variable.Value) {
				return "a multiple assignment changes a variable before a later value reads it; split the statement"
			}
		}
		value := stmt.Rhs[i]
		if call, ok := value.(*ast.FuncCallExpr); ok && !call.AdjustRet && i == len(stmt.Rhs)-1 {
			continue // All results of a final call are assigned correctly.
		}
		isCall := is[*ast.FuncCallExpr](last(value))
		switch {
		case !isVariable:
			copiesToField = copiesToField || is[*ast.IdentExpr](value)
		case i < len(stmt.Lhs)-1 && (isCall || is[*ast.TableExpr](last(value))):
			return "a call or a table in a multiple assignment overwrites the function's first variable; split the statement"
		case readsOverwritten(value, variable.Value):
			return "'x = a and b or x' overwrites x before it reads x; use an if statement"
		case isCall && variable.Value == lastParameter:
			return "this assignment to the last parameter overwrites later variables; assign to a new local"
		}
	}
	if hasVariable && copiesToField {
		return "a multiple assignment to a variable and a field mixes up the values; split the statement"
	}
	return ""
}

func fault(node any, lastParameter string) string {
	switch stmt := node.(type) {
	case *ast.AssignStmt:
		return assignmentFault(stmt, lastParameter)
	case *ast.GenericForStmt:
		if len(stmt.Exprs) == 2 {
			return "the loop starts from an undefined key; write 'in next, t, nil'"
		}
	case *ast.ReturnStmt:
		if len(stmt.Exprs) == 1 && is[*ast.FuncCallExpr](stmt.Exprs[0]) && stmt.Exprs[0].(*ast.FuncCallExpr).AdjustRet {
			return "'return (f())' returns all results of f; assign the result to a local"
		}
	}
	return ""
}

// walk visits each node of a syntax tree, with the last parameter of the function around it.
func walk(value reflect.Value, lastParameter string, visit func(node any, lastParameter string)) {
	switch value.Kind() {
	case reflect.Pointer:
		if function, ok := value.Interface().(*ast.FunctionExpr); ok && function != nil {
			names := append([]string{"self"}, function.ParList.Names...)
			lastParameter = names[len(names)-1]
		}
		visit(value.Interface(), lastParameter)
		walk(value.Elem(), lastParameter, visit)
	case reflect.Interface:
		walk(value.Elem(), lastParameter, visit)
	case reflect.Slice:
		for i := 0; i < value.Len(); i++ {
			walk(value.Index(i), lastParameter, visit)
		}
	case reflect.Struct:
		for i := 0; i < value.NumField(); i++ {
			walk(value.Field(i), lastParameter, visit)
		}
	}
}

func parseFile(path string) ([]ast.Stmt, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return parse.Parse(file, path)
}

func main() {
	status := 0
	for _, path := range os.Args[1:] {
		chunk, err := parseFile(path)
		if err != nil {
			fmt.Println(err)
			status = 1
		}
		walk(reflect.ValueOf(chunk), "", func(node any, lastParameter string) {
			if text := fault(node, lastParameter); text != "" {
				fmt.Printf("%s:%d: error: in gopher-lua, %s\n", path, node.(ast.Stmt).Line(), text)
				status = 1
			}
		})
	}
	os.Exit(status)
}
